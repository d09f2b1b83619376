// Passwords in the names of resources.
import test from 'ava'
import { shownResource } from '../../../tc-core/wire/shown-resource.ts'

test('a password is hidden, and everything else stays', (t) => {
  for (const [id, shown] of [
    ['root:secret@tcp(127.0.0.1:3306)/shop', 'root:***@tcp(127.0.0.1:3306)/shop'],
    ['root:s:e/c@r@tcp(127.0.0.1:3306)/shop', 'root:***@tcp(127.0.0.1:3306)/shop'],
    ['jdbc:mysql://root:secret@db:3306/shop', 'jdbc:mysql://root:***@db:3306/shop'],
    ['jdbc:oracle:thin:scott/tiger@db:1521:xe', 'jdbc:oracle:thin:scott/***@db:1521:xe'],
    ['jdbc:x://db/shop?user=a&Password=secret&b=c', 'jdbc:x://db/shop?user=a&Password=***&b=c'],
    ['jdbc:sqlserver://db;pwd=secret;databaseName=shop', 'jdbc:sqlserver://db;pwd=***;databaseName=shop']
  ] as const) {
    t.is(shownResource(id), shown)
    t.is(shownResource(shown), shown, 'twice is the same as once')
  }
  for (const id of [
    'jdbc:mysql://db:3306/shop',
    'jdbc:oracle:thin:@db:1521:xe/SCOTT',
    'root@tcp(127.0.0.1:3306)/shop',
    'jdbc:sqlserver://db;databaseName=shop',
    'createOrder',
    'app#group',
    ''
  ]) {
    t.is(shownResource(id), id)
  }
})
