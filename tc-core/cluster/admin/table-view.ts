// What a node reports about a table that has left its first home, as a JSON schema.
import { list, object, orNull, type TypeOf, text, whole } from '../../base/json-schema.ts'

const FRAGMENT = whole('Number of a fragment')

export const TABLE = object(
  {
    resource: text('Its database, without secrets'),
    table: text('Its name'),
    homes: list(FRAGMENT, 'The fragments that guard its rows; empty for its first home'),
    to: orNull(list(FRAGMENT, 'The next ones while it moves; otherwise null')),
    waitsFor: list(FRAGMENT, 'The old homes that still have locks from before the move, or have not said otherwise'),
    rate: whole('Branches per second that lock its rows'),
    movedAtRate: whole('The same when it first moved, because its node was busy')
  },
  'A table that has moved, or is spread'
)
export type TableStatus = TypeOf<typeof TABLE>
