// The paths of the routes that concern the cluster as a whole. Every node serves them.

export const MEMBER_ACTIONS = ['drain', 'leave', 'promote'] as const

export const CONFIRM_UPGRADE = '/cluster/confirm-upgrade'

export const CLUSTER = '/cluster'
export const CLUSTER_EVENTS = '/cluster/events'
export const CLUSTER_SETTINGS = '/cluster/settings'
/** Seata defines this path. */
export const CHANGE_CLUSTER = '/metadata/v1/changeCluster'
