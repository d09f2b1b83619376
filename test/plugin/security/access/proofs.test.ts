// A signature or a token proves only what it was made for, and only for its time.
import test from 'ava'
import { authorization, isAuthorized } from '../../../../gateway/http/signature.ts'
import { Sessions } from '../../../../plugin/security/access/sessions.ts'

test('a signed request expires, and cannot be dated ahead', (t) => {
  const isAccepted = (ms: number) => isAuthorized('key', '/path', authorization('key', '/path', Date.now() + ms))
  t.deepEqual([-61_000, 0, 3_600_000].map(isAccepted), [false, true, false])
})

test('a token serves only its purpose', (t) => {
  const sessions = new Sessions(['key'], 'default')
  const token = sessions.issue('state', { sub: 'someone' })
  t.like(sessions.read('state', token), { sub: 'someone' })
  t.is(sessions.read('session', token), null)
})
