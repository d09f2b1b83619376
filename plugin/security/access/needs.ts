// The table of all routes: which role each of them needs.
import type { Role } from '../../http/caller.ts'
import type { Openable } from './schema.ts'

/** What the access file can open needs a viewer otherwise. */
export type Need = 'nobody' | Openable | Role

const NEEDS: Readonly<Record<string, Need | undefined>> = {
  'GET /health': 'health',
  'GET /metrics': 'metrics',
  'GET /metadata/v1/cluster': 'discovery',
  'POST /metadata/v1/watch': 'discovery',

  // The pages have no data of their own.
  'GET /ui': 'nobody',
  'GET /ui/': 'nobody',
  'GET /ui/index.html': 'nobody',
  'GET /ui/settings.json': 'nobody',
  'GET /ui/:hash/*': 'nobody',
  'POST /api/v1/auth/login': 'nobody',
  'POST /api/v1/auth/session': 'nobody',
  'DELETE /api/v1/auth/session': 'nobody',
  'POST /api/v1/auth/oidc': 'nobody',
  'GET /api/v1/auth/callback': 'nobody',

  'GET /health/detail': 'viewer',
  'GET /groups': 'viewer',
  'GET /api/v1/openapi.json': 'viewer',
  'GET /api/v1/overview': 'viewer',
  'GET /api/v1/transactions': 'viewer',
  'GET /api/v1/transactions/:xid': 'viewer',
  'GET /api/v1/locks': 'viewer',
  'GET /api/v1/clients': 'viewer',
  'GET /api/v1/cluster': 'viewer',
  'GET /api/v1/stream': 'viewer',
  'GET /api/v1/rates': 'viewer',
  'GET /api/v1/events': 'viewer',
  'GET /api/v1/overview/getData': 'viewer',
  'GET /api/v1/console/globalSession/query': 'viewer',
  'GET /api/v1/console/globalLock/query': 'viewer',
  'GET /api/v1/console/globalLock/check': 'viewer',
  'GET /cluster': 'viewer',
  'GET /cluster/events': 'viewer',
  'GET /metadata/v1/groups': 'viewer',
  // These only say that there is nothing to do.
  'GET /vgroup/v1/addVGroup': 'viewer',
  'GET /vgroup/v1/removeVGroup': 'viewer',

  'POST /api/v1/transactions/:xid/plan': 'operator',
  'POST /api/v1/transactions/:xid/act': 'operator',
  'POST /api/v1/act': 'operator',
  'PUT /api/v1/console/globalSession/stopGlobalSession': 'operator',
  'PUT /api/v1/console/globalSession/startGlobalSession': 'operator',
  'PUT /api/v1/console/globalSession/sendCommitOrRollback': 'operator',
  'PUT /api/v1/console/globalSession/changeGlobalStatus': 'operator',
  'DELETE /api/v1/console/globalSession/deleteGlobalSession': 'operator',
  'DELETE /api/v1/console/globalSession/forceDeleteGlobalSession': 'operator',
  'PUT /api/v1/console/branchSession/stopBranchSession': 'operator',
  'PUT /api/v1/console/branchSession/startBranchSession': 'operator',
  'DELETE /api/v1/console/branchSession/deleteBranchSession': 'operator',
  'DELETE /api/v1/console/branchSession/forceDeleteBranchSession': 'operator',
  'DELETE /api/v1/console/globalLock/delete': 'operator',

  'POST /members/:name/drain': 'admin',
  'POST /members/:name/leave': 'admin',
  'POST /members/:name/promote': 'admin',
  'POST /cluster/confirm-upgrade': 'admin',
  'POST /cluster/settings': 'admin',
  'POST /metadata/v1/changeCluster': 'admin',
  'POST /groups/move': 'admin',
  // Processes of the cluster ask each other.
  'POST /groups/survey': 'admin',
  'POST /groups/adopt': 'admin',
  'POST /groups/news': 'admin',
  'POST /groups/change': 'admin',
  'POST /groups/open': 'admin'
}

/** @param path as the route is defined, without the prefix of our routes */
export function needOf(method: string, path: string): Need {
  return find(method, path) ?? 'admin'
}

export function isInTable(method: string, path: string): boolean {
  return find(method, path) !== undefined
}

function find(method: string, path: string): Need | undefined {
  const key = `${method === 'HEAD' ? 'GET' : method} ${path}`
  return Object.hasOwn(NEEDS, key) ? NEEDS[key] : undefined
}
