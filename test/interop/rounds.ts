// The versions, scenarios and settings with which Java clients are tested.
import { IS_LONG } from '../support/runs.ts'

/** The versions for --all. The Maven group changed after 2.0.0. */
export const ALL_VERSIONS = [
  '1.4.2',
  '1.5.2',
  '1.6.1',
  '1.7.1',
  '1.8.0',
  '2.0.0',
  '2.1.0',
  '2.3.0',
  '2.5.0',
  '2.6.0',
  '2.7.0'
]
/** The default versions: the oldest and the newest, and in long tests those before and after changes of the protocol. */
export const CI_VERSIONS = IS_LONG ? ['1.4.2', '1.6.1', '2.1.0', '2.7.0'] : ['1.4.2', '2.7.0']
/** The default versions that are also tested with a cluster. */
export const CLUSTER_VERSIONS = ['1.6.1', '2.7.0']

/** The scenarios of the Java program, in order. */
export const SCENARIOS = [
  'tm',
  'tcc',
  'parallel',
  'at',
  'lock',
  'timeout',
  'order',
  'dirty',
  'xa',
  'saga',
  'reconnect'
] as const
export type Scenario = (typeof SCENARIOS)[number]

export function allBut(...kept: readonly Scenario[]): Scenario[] {
  return SCENARIOS.filter((scenario) => !kept.includes(scenario))
}

export interface Setting {
  /** The name of the feature. */
  readonly feature: string
  readonly properties: Readonly<Record<string, string>>
  /** The scenarios to run. Default: SETTING_SCENARIOS. */
  readonly scenarios?: readonly Scenario[]
  /** A class that must exist for this setting, with the package of the newest Seata. */
  readonly needs?: string
}

/** @param called the name in Seata's configuration */
const compressor = (name: string, needs: string, called = name): Setting => ({
  feature: `compressor ${name}`,
  properties: { 'transport.compressor': called },
  needs: `org.apache.seata.compressor.${needs}Compressor`
})

/** The scenarios for most settings. */
export const SETTING_SCENARIOS: readonly Scenario[] = ['tm', 'tcc', 'at']

export const SETTINGS: readonly Setting[] = [
  {
    feature: 'batching the other way',
    scenarios: [...SETTING_SCENARIOS, 'parallel'],
    properties: {
      'transport.enableClientBatchSendRequest': 'false',
      'transport.enableTmClientBatchSendRequest': 'true',
      'transport.enableRmClientBatchSendRequest': 'false'
    }
  },
  {
    feature: 'serializer protobuf',
    properties: { 'transport.serialization': 'protobuf' },
    needs: 'org.apache.seata.serializer.protobuf.ProtobufSerializer'
  },
  compressor('gzip', 'gzip.Gzip'),
  compressor('zip', 'zip.Zip'),
  compressor('bzip2', 'bzip2.BZip2'),
  compressor('lz4', 'lz4.Lz4'),
  compressor('deflater', 'deflater.Deflater'),
  compressor('zstd', 'zstd.Zstd'),
  // The position in the list decides which version tests a setting by default. 7z must be tested with 1.4.2, and zstd with a later version.
  compressor('7z', 'sevenz.SevenZ', 'sevenz')
]

/** Every run tests it, with all versions that have it. */
export const GRPC: Setting = {
  feature: 'transport gRPC',
  properties: { 'transport.protocol': 'grpc' },
  scenarios: [...SETTING_SCENARIOS, 'parallel', 'lock'],
  needs: 'org.apache.seata.core.rpc.netty.grpc.GrpcEncoder'
}

/** The settings to test with a version: all, or a share, so that the versions of a run together test all settings. */
export function settingsOf(index: number, versions: number, all: boolean): readonly Setting[] {
  return all ? SETTINGS : SETTINGS.filter((_, i) => i % versions === index)
}
