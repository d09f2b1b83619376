// Version 0.6 had a parser for each kind of URL. Whatever one of them read rightly must keep its meaning.
import { longTest } from '../support/long-test.ts'
import { runs } from '../support/runs.ts'
import { passwordOf, urlReadersOf } from '../support/url-readers.ts'
import { random } from '../tc-core/core/random.ts'
import { checkout } from './released.ts'

const PIECES = [...'@@/??#%:=&,+ ;.-', 'a', 'b=', '12', '%40', 'é']
const HOSTS = ['h', 'h:1', 'a:1,b:2', 'a:1, b:2', '[::1]:2', '::1:8091', 'fe80::1:8091', '%2Ftmp']

/** An option that 0.6 lacked changes nothing while it has its default. */
const NEW_DEFAULTS: Record<string, unknown> = { fallbackPath: '', allowPublicKeyRetrieval: false }
const withoutNewDefaults = (key: string, value: unknown) => (value === NEW_DEFAULTS[key] ? undefined : value)

longTest('generated URLs that 0.6 has read with the intended password give the same result', async (t) => {
  const [released, ours] = [await urlReadersOf(checkout('643f1b9')), await urlReadersOf()]
  const { pick, below } = random(1)
  const attempt = (read: (url: string) => object, url: string) => {
    try {
      return read(url)
    } catch {}
  }
  for (const [i, { scheme, path, query, read }] of released.entries())
    for (let n = 0; n < runs(10_000, 200_000); n++) {
      const password = Array.from({ length: below(8) }, () => pick(PIECES)).join('')
      const login = password && `${pick(['u', '', 'u@x'])}:${password}@`
      const url = `${scheme}://${login}${pick(HOSTS)}${pick([path, path, '', '/'])}${pick([query, '', '?'])}`
      const before = attempt(read, url)
      if (before && [password, password.replaceAll('%40', '@')].includes(passwordOf(before) ?? ''))
        t.is(JSON.stringify(attempt(ours[i]!.read, url), withoutNewDefaults), JSON.stringify(before), url)
    }
})
