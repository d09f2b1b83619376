// The health of stores and their members, as metrics. What a store does not tell has no sample.
import { type Family, gauge } from '../../telemetry/metrics.ts'
import type { StoreHealth } from './store-health.ts'

type Value<Of> = (of: Of) => number | boolean | null

export function storeFamilies(node: string, stores: () => readonly StoreHealth[]): Family[] {
  const sample = (labels: Record<string, string | number>, value: number | boolean | null) =>
    value === null ? [] : { labels: { node, ...labels }, value: Number(value) }
  const ofStore = (name: string, help: string, value: Value<StoreHealth>) =>
    gauge(name, help, () => stores().flatMap((one) => sample({ store: one.store }, value(one))))
  const ofMember = (name: string, help: string, value: Value<StoreHealth['members'][number]>) =>
    gauge(name, help, () =>
      stores().flatMap(({ store, members }) =>
        members.flatMap((one) => sample({ store, member: one.name }, value(one)))
      )
    )
  return [
    ofStore('seata_store_up', '0 if this process cannot use the store.', ({ trouble }) => trouble === null),
    ofStore('seata_store_spare_members', 'Further members that may fail before the store stops.', ({ spare }) => spare),
    ofStore('seata_store_used_bytes', 'Data of the member that is closest to its quota.', ({ usedBytes }) => usedBytes),
    ofStore('seata_store_quota_bytes', 'The size at which that member refuses writes.', ({ quotaBytes }) => quotaBytes),
    ofMember('seata_store_member_up', '0 if the store cannot count on the member.', ({ trouble }) => trouble === null),
    ofMember('seata_store_member_lag', 'Entries of the Raft log that the member is behind.', ({ lag }) => lag)
  ]
}
