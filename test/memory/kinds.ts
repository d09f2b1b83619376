// Kinds of transactions that take very different amounts of memory for the same number of bytes on the wire.
import { BranchType } from '../../tc-core/wire/messages/codes.ts'

export interface BranchOfKind {
  readonly branchType: number
  readonly resourceId: string
  readonly lockKey: string
  readonly applicationData: string
}

const at = (lockKey: string, resourceId = 'db'): BranchOfKind => ({
  branchType: BranchType.AT,
  resourceId,
  lockKey,
  applicationData: ''
})
const tcc = (applicationData: string): BranchOfKind => ({
  branchType: BranchType.TCC,
  resourceId: 'db',
  lockKey: '',
  applicationData
})
const times = <T>(count: number, one: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => one(n))

/** The branches of the i-th transaction. */
export const KINDS = {
  'one row': (i) => [at(`account:${i}`)],
  '20 rows of one table': (i) => [at(`account:${times(20, (n) => `${i}-${n}`)}`)],
  '20 rows with Chinese keys': (i) => [at(`account:${times(20, (n) => `付${i}-${n}${'x'.repeat(40)}`)}`)],
  'a table per row': (i) => [at(times(20, (n) => `t${i}_${n}:1`).join(';'))],
  'a table per 9 rows': (i) => [at(times(3, (n) => `t${i}_${n}:${times(9, (row) => `${i}-${row}`)}`).join(';'))],
  'a resource per row': (i) => times(5, (n) => at('account:1', `jdbc:mysql://db/tenant_${i}_${n}`)),
  'the same row in 5 branches': (i) => times(5, () => at(`account:${i}`)),
  'ASCII data': (i) => [tcc(`${i}${'x'.repeat(2000)}`)],
  'data with one Chinese character': (i) => [tcc(`${i}${'x'.repeat(2000)}付`)]
} satisfies Record<string, (i: number) => BranchOfKind[]>

export type Kind = keyof typeof KINDS
