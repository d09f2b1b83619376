// The names of nodes that were started without one.
import test from 'ava'
import type { Member } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { checkDefaultName, NameTaken } from '../../../../tc-core/cluster/metadata/default-name.ts'

/** The name that a node with the host name `vm` gets, when these nodes are members. */
function nameAt(link: string, members: Record<string, string>, host = 'vm'): string {
  const known = Object.entries(members).map(([name, link]): [string, Member] => [
    name,
    { name, link, http: '', role: 'member' }
  ])
  try {
    checkDefaultName(new Map(known), { name: host, link, http: '' })
    return host
  } catch (error) {
    if (!(error instanceof NameTaken)) throw error
    return error.free
  }
}

test('the first node is called like its host, and stays so with another address', (t) => {
  t.is(nameAt('10.0.0.1:9091', {}), 'vm')
  t.is(nameAt('10.0.0.1:9091', { vm: '10.0.0.1:9091' }), 'vm')
  t.is(nameAt('10.0.0.7:9091', { vm: '10.0.0.1:9091' }), 'vm')
  t.is(nameAt('10.0.0.1:9091', { vm: '10.0.0.1:9091', 'vm-9092': '10.0.0.1:9092' }), 'vm')
})

test('a second node on the same host gets its port added, and is always called so', (t) => {
  t.is(nameAt('10.0.0.1:9092', { vm: '10.0.0.1:9091' }), 'vm-9092')
  t.is(nameAt('10.0.0.1:9092', { vm: '10.0.0.1:9091', 'vm-9092': '10.0.0.1:9092' }), 'vm-9092')
  // The first one was removed, or both have a new address.
  t.is(nameAt('10.0.0.1:9092', { 'vm-9092': '10.0.0.1:9092' }), 'vm-9092')
  t.is(nameAt('10.0.0.7:9092', { vm: '10.0.0.1:9091', 'vm-9092': '10.0.0.1:9092' }), 'vm-9092')
})

test('the longest host name leaves room for the port', (t) => {
  const host = 'h'.repeat(64)
  t.is(nameAt('10.0.0.1:65535', { [host]: '10.0.0.1:9091' }, host), `${'h'.repeat(58)}-65535`)
})
