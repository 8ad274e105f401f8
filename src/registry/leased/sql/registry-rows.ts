import type { EngineCallOptions } from '../../../platform/engines/index.ts'

/** Expired rows that one sweep deletes. */
export const SWEEP_ROWS = 500

/** The fingerprint of a service without instances. */
export const EMPTY_FINGERPRINT = '0'

/** The names of an instance, encoded by `encodeName`. */
export type InstanceKey = readonly [service: string, id: string]

export interface Content {
  /** The first 64 bits of the record's SHA-256, as a signed decimal number. */
  readonly digest: string
  /** The instance record, in base64. */
  readonly record: string
}

export interface ServiceRecords {
  readonly fingerprint: string | undefined
  /** By id, in base64. Empty if the fingerprint is the one that the reader knows. */
  readonly records: ReadonlyMap<string, string>
}

/**
 * The table `fenbu_registry` of one SQL database, for one root. Each instance is a row with the end of its lease. The fingerprint of
 * a service is the sum of the digests of its unexpired rows. Own records have a connection of their own, so that a renewal does
 * not wait behind a large list. It opens with the first registration.
 */
export interface RegistryRows {
  /** Without credentials. */
  readonly url: string
  readonly dialect: 'postgres' | 'mysql'
  /** Fails on a server that cannot take writes. It needs only the privilege to select. */
  probe(call: EngineCallOptions): Promise<void>
  put(key: InstanceKey, content: Content, call: EngineCallOptions): Promise<void>
  /** False unless the row has this digest, so it also notices the earlier record that a failover has brought back. */
  renew(key: InstanceKey, digest: string, call: EngineCallOptions): Promise<boolean>
  isStored(key: InstanceKey, content: Content, call: EngineCallOptions): Promise<boolean>
  remove(key: InstanceKey, call: EngineCallOptions): Promise<void>
  services(call: EngineCallOptions): Promise<readonly string[]>
  /** A service without instances may be left out. */
  fingerprints(services: readonly string[], call: EngineCallOptions): Promise<ReadonlyMap<string, string>>
  read(service: string, known: string | undefined, call: EngineCallOptions): Promise<ServiceRecords>
  /** Deletes up to `SWEEP_ROWS` expired rows of any root, because no process of a root may be left. Returns their number. */
  sweep(call: EngineCallOptions): Promise<number>
  close(): Promise<void>
}
