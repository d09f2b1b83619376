// seata-go names a database with its password. Nothing that people or other applications get may contain it.
import test from 'ava'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { shownMessage, shownResource, withoutListedLogins } from '../../../tc-core/wire/shown-resource.ts'
import { Harness } from '../../tc-core/core/harness.ts'

const DATABASE = 'shop:Pw4711@tcp(db:3306)/shop'
const SHOWN = 'shop:***@tcp(db:3306)/shop'

test('passwords with special characters are hidden completely', (t) => {
  for (const [id, shown] of [
    ['shop:a://b@tcp(db:3306)/shop', SHOWN],
    ['shop://b@tcp(db:3306)/shop', SHOWN],
    ['shop:a-pwd=b;c@tcp(db:3306)/shop', SHOWN],
    ['jdbc:x://db/shop?password=a@b&c=d', 'jdbc:x://db/***&c=d'],
    ['jdbc:sqlserver://db;password={a;b};user=c', 'jdbc:sqlserver://db;password=***;user=c']
  ] as const) {
    t.is(shownResource(id), shown)
    t.is(shownResource(shown), shown)
  }
})

test('a password with commas is hidden in a list, and other names stay', (t) => {
  const others = 'pay,jdbc:mysql://a:1/shop'
  t.is(withoutListedLogins(`${others},shop:a,b:c,d@tcp(db:3306)/shop,last`).split(',').at(-2), SHOWN)
  t.is(withoutListedLogins(`pay,jdbc:mysql://a/shop,${DATABASE}`), `pay,jdbc:mysql://a/shop,${SHOWN}`)
})

test('messages of RMs and Java servers lose their passwords', (t) => {
  t.is(shownMessage(`no resource ${DATABASE} found`), `no resource ${SHOWN} found`)
  const denied = "Access denied for user 'shop'@'10.0.0.1' (using password: YES), xid = 1"
  t.is(shownMessage(denied), denied)
})

test('the TM, the log and plans get the name without its password', (t) => {
  const h = new Harness()
  const away = h.begin()
  h.at(away, 'item:1', DATABASE)
  h.rollback(away)
  const [answer] = h.fail('not-connected')
  const doubtful = h.begin()
  const { branchId } = h.register(doubtful, BranchType.XA, { resourceId: DATABASE })
  h.report(doubtful, branchId!, BranchStatus.PhaseOne_PrepareFailed)
  h.commit(doubtful)
  for (const text of [answer!.msg!, h.notes.join(), JSON.stringify(h.plan('give-up', away).rows)])
    t.true(text.includes(SHOWN), text)
})
