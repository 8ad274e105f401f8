import { booleanOption, stringOption, wholeNumberOption } from '../../platform/base/index.ts'

/** The options of the relay that `openOutbox` and `connect` share. */
export interface RelayOptions {
  readonly batchSize?: number
  readonly batchBytes?: number
  readonly relay?: boolean
  readonly service?: string | undefined
}

export const RELAY_OPTIONS: readonly string[] = ['batchSize', 'batchBytes', 'relay', 'service']

/** The ids of a batch are listed in one statement. */
const BATCH_SIZE_MAX = 1_000
const BATCH_BYTES = 8 * 2 ** 20

export function resolveRelayOptions(
  where: string,
  { batchSize, batchBytes, relay, service }: RelayOptions,
  defaultBatchSize: number,
): Required<RelayOptions> {
  return {
    batchSize: wholeNumberOption(where, 'batchSize', batchSize, defaultBatchSize, 1, BATCH_SIZE_MAX),
    batchBytes: wholeNumberOption(where, 'batchBytes', batchBytes, BATCH_BYTES, 1, Number.MAX_SAFE_INTEGER),
    relay: booleanOption(where, 'relay', relay, true),
    service: service === undefined ? undefined : stringOption(where, 'service', service, ''),
  }
}
