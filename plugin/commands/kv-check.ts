// Reports whether a store is safe for the log: each promise that it has to keep, and how fast it is.
import { claimIn, ONLY_TOLD } from '../../tc-core/storage/durability.ts'
import { KvCheck, type Opener, openerOf, type Rate } from '../../tc-core/storage/kv-check.ts'
import { folderOf, isManagedEtcd, storeOf, urlsOf } from '../config/options/values.ts'
import { servingUrl } from '../managed-etcd/folder-store.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'
import { type Flags, findStore, withStoreOptions } from './common/store-command.ts'

const MEASURE_MS = 2000
const LANES = [1, 8]

const LINEARIZABLE = `Reads are linearizable: whoever reads sees what was confirmed before. A query (a status, a lock) costs one read of the store.`
const STALE = `Reads may be stale. That is safe, because leadership and decisions depend only on writes. But a query (a status, a lock) costs a write of
the store, and a new leader may need longer to find the end of the log.`
const BEYOND = `This check cannot tell whether confirmed writes survive a crash of the store. They do if the store flushes a write to disk on a majority of
its replicas before it confirms it. A store that replicates later loses acknowledged transactions in a failover.`
const MEMORY = `This store keeps nothing: every transaction is lost when the process ends. It is for tests.`

const HELP =
  'Tests whether a store behaves as the coordinator needs, and measures how fast the store writes. The test uses keys of its own and deletes them afterwards. The exit code is 1 if the store is not safe or cannot be checked.'

export function defineKvCheck(command: Command, { env, terminal }: Context): void {
  withStoreOptions(command, HELP)
    .example('kv-check --kv postgres://seata@db/seata')
    .argument('[urls...]', 'the URLs of the stores to test, as an alternative to --kv and --stores')
    .action(async (args: string[], flags: Flags) => {
      if (args.some((arg) => arg.trim() === '')) throw invalid('the URL of a store is empty')
      const urls = args.flatMap(urlsOf).map(storeOf)
      if (urls.length === 0 || Object.keys(flags).length > 0) {
        const { config } = await findStore(flags, env)
        urls.push(config.kv, ...urlsOf(config.stores))
      }
      if (!(await checkStores(urls, terminal.print))) terminal.fail?.(1)
    })
}

async function checkStores(urls: readonly string[], out: (line: string) => void): Promise<boolean> {
  let isSafe = true
  for (const given of urls) {
    const url = isManagedEtcd(given) ? await servingUrl(folderOf(given)!) : given
    isSafe = (await kvCheck(url, out)) && isSafe
  }
  return isSafe
}

/** Prints the results. Resolves with true if the store is safe. Rejects with SEATA_STORE_OPEN_FAILED. */
export async function kvCheck(
  url: string,
  out: (line: string) => void,
  open: Opener = openerOf(url),
  measureMs = MEASURE_MS
): Promise<boolean> {
  const { url: shown, profile, prefixes } = await new KvCheck(open).about()
  out(`Checks the store ${shown}`)
  const { unsafe, unknown } = await new KvCheck(open).settings()
  const missing = new Set<string>()
  let kept = 0
  let failed = 0
  let undecided = 0
  let isClean = true
  for (const [shard, prefix] of prefixes) {
    if (prefixes.size > 1) out(`The shard at ${shard}:`)
    const check = new KvCheck(open, prefix)
    for await (const { name, why, ms, error, isUndecided, missingCommand } of check.conformance()) {
      if (missingCommand) missing.add(missingCommand)
      if (error === null) kept++
      else if (isUndecided) undecided++
      else failed++
      if (error === null) out(`ok      ${name} (${ms.toFixed()} ms)`)
      else if (isUndecided) out(`UNKNOWN ${name}: ${error}.`)
      else out(`FAILED  ${name}: ${error}. Reason for this check: ${why}.`)
    }
    for (const lanes of LANES) {
      const rate = await check.measure(lanes, measureMs).catch((error: Error) => error)
      out(rate instanceof Error ? `Appends in ${lanesOf(lanes)} could not be measured: ${rate.message}` : rateOf(rate))
    }
    isClean = (await check.clean()) && isClean
  }
  const words = [profile.linearizableReads ? LINEARIZABLE : STALE, shown.startsWith('memory:') ? MEMORY : BEYOND]
  for (const line of words.join('\n').split('\n')) out(line)
  if (!isClean) out('The keys of this check, {kv-check:…}, could not be deleted: delete them by hand.')
  for (const member of unknown) out(`Could not read the settings of the member ${member}`)
  const told = await toldIn(url)
  for (const claim of told) out(`TOLD    ${claim}`)
  for (const setting of unsafe) out(`UNSAFE  ${setting}`)
  const all = kept + failed + undecided
  if (missing.size > 0)
    out(`NOT USABLE: the store lacks or does not allow ${[...missing].join(', ')}, which the coordinator needs.`)
  else if (failed > 0)
    out(`NOT SAFE: ${failed} of ${all} promises are broken. Do not use this store until that is repaired.`)
  else if (unsafe.length > 0) out('NOT SAFE: with these settings, the store can lose confirmed writes (store-unsafe).')
  else if (undecided > 0)
    out(`Could not check ${undecided} of ${all} promises, because the store failed or was too slow. Try again.`)
  else
    out(
      `All ${kept} promises are kept${told.length > 0 ? ', but the store is safe only if what its URL tells is true' : ''}.`
    )
  return kept === all && unsafe.length === 0
}

/** What the URL promises, and no test can prove. */
async function toldIn(url: string): Promise<string[]> {
  return [
    (await claimIn(url)) === 'yes' && ONLY_TOLD,
    /[?&]reads=linearizable(&|$)/.test(url) && 'reads=linearizable says that no read is stale, not even in a failover'
  ].filter((text) => text !== false)
}

function lanesOf(lanes: number): string {
  return lanes === 1 ? '1 lane' : `${lanes} lanes`
}

function rateOf({ lanes, perSecond, p50, p99 }: Rate): string {
  const ms = (value: number) => `${value.toFixed(value < 10 ? 2 : 0)} ms`
  return `${perSecond.toFixed()} appends/s of 2 KiB in ${lanesOf(lanes)}: half within ${ms(p50)}, 99 % within ${ms(p99)}`
}
