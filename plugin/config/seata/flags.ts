// The flags of Seata's script seata-server.sh. `--port` and `--host` are missing, because they are our own options.
import { sameName } from '../options/values.ts'

/**
 * Seata's flags that `start` accepts besides `-p`, without their dashes. Each means the same as the variable for its
 * setting.
 */
export const SEATA_FLAGS = [
  {
    short: 'h',
    long: null,
    value: 'HOST',
    setting: 'SEATA_IP',
    doc: 'The host that clients are told. It does not change --host. (SEATA_IP)'
  },
  { short: 'm', long: 'storeMode', value: 'MODE', setting: 'store.mode', doc: "Seata's store.mode. (STORE_MODE)" },
  {
    short: 'n',
    long: 'serverNode',
    value: 'N',
    setting: 'SERVER_NODE',
    doc: 'Has no effect, because ids are unique without it. (SERVER_NODE)'
  }
] as const

/** What to use instead, for each flag of Seata that a command does not accept. */
const OUR_WAYS = [
  ['-p', '--port', 'use --port, or --link for a node'],
  ['-m', '--storeMode', 'name the store with --kv'],
  ['-n', '--serverNode', 'leave it out, because ids are unique without it'],
  ['-e', '--seataEnv', 'name the file of this environment with --config, or set the variable SEATA_ENV'],
  ['-ssm', '--sessionStoreMode', 'transactions and row locks have one store, which you choose with -m or --kv'],
  ['-lsm', '--lockStoreMode', 'transactions and row locks have one store, which you choose with -m or --kv']
] as const

export function ourWayFor(argument: string): string | undefined {
  const flag = argument.replace(/=.*/s, '')
  return OUR_WAYS.find(([short, long]) => flag === short || (flag.startsWith('--') && sameName(flag, long)))?.[2]
}

/** The settings among a command's flags, in their order. */
export function settingsInFlags(flags: ReadonlyMap<string, string>): { written: string; path: string; text: string }[] {
  return [...flags].flatMap(([name, text]) => {
    const flag = SEATA_FLAGS.find(({ short, long }) => name === short || name === long)
    return flag && text !== ''
      ? { written: `${name === flag.short ? '-' : '--'}${name}`, path: flag.setting, text }
      : []
  })
}
