// All kinds of URL read a password in the same way.
import test from 'ava'
import { passwordOf, urlReadersOf } from '../../support/url-readers.ts'

const PASSWORDS = ['p@ss', 'p#ss', 'p%ss', 'p/ss', 'p?ss', 'p:ss', 'p?s=s', '12/34', '12?34', '@@', 'p@s/s', 'pä$$+&=']

for (const { scheme, path, query, read } of await urlReadersOf()) {
  test(`${scheme}: a password means the same with and without encoding`, (t) => {
    for (const password of PASSWORDS)
      for (const written of [password, encodeURIComponent(password)])
        for (const rest of ['', query]) {
          const url = `${scheme}://u:${written}@h:1,[::1]:2${path}${rest}`
          t.is(passwordOf(read(url)), password, url)
        }
  })

  test(`${scheme}: a password that is ambiguous or cut off is named as the cause, and not printed`, (t) => {
    for (const [rest, cause] of [
      ['u:hush@hush?hush=hush@h:1?typo=1', /unclear where its password ends/],
      ['u:hush', /password with a #/]
    ] as const) {
      const { message } = t.throws(() => read(`${scheme}://${rest}`))
      t.regex(message, cause)
      t.notRegex(message, /hush/)
    }
  })
}
