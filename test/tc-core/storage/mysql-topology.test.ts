// Which servers count as one database. The answers stand in for products that the other tests do not install.
import test from 'ava'
import { identityOf } from '../../../tc-core/storage/sql/mysql-topology.ts'

async function areOne(shared: Record<string, string>): Promise<boolean> {
  const identities = ['a', 'b'].map((uuid) => {
    const values = Object.entries({ ...shared, server_id: '1', server_uuid: uuid, wsrep_cluster_state_uuid: 'c' })
    return identityOf(async (sql) =>
      values.filter(([name]) => sql.includes(`'${name}'`)).map(([name, Value]) => ({ Variable_name: name, Value }))
    )
  })
  return new Set(await Promise.all(identities)).size === 1
}

test('servers of Percona XtraDB Cluster are one database, although they have no global wsrep_on', async (t) => {
  t.true(await areOne({ wsrep_provider: 'libgalera_smm.so' }))
})

test('servers whose Galera is turned off are separate databases', async (t) => {
  t.false(await areOne({ wsrep_provider: 'libgalera_smm.so', wsrep_on: 'OFF' }))
  t.false(await areOne({ wsrep_provider: 'none' }))
  t.false(await areOne({}))
})
