import type { Instance } from '../core/index.ts'

export type ConsulMeta = Readonly<Record<string, string>>

/** One instance in a response of Consul's health API. */
export interface ConsulEntry {
  readonly Node: { readonly Node: string; readonly Address: string }
  readonly Service: {
    readonly ID: string
    readonly Address: string
    readonly Port: number
    readonly Tags: readonly string[] | null
    readonly Meta: ConsulMeta | null
    readonly ModifyIndex: number
  }
}

/** Maps instances to the service instances of Consul, in fenbu's format or in that of another framework. */
export interface ConsulLayout {
  nameOf(service: string): string
  /** The ID of an own instance. It has no character that a path or a filter would have to escape. */
  idOf(instance: Instance): string
  /** The tags and metadata of an own instance. Undefined if Consul must not list it. */
  describe(instance: Instance): { readonly Tags: readonly string[]; readonly Meta: ConsulMeta } | undefined
  /** The service names, encoded by `encodeName`. `catalog` has the tags of each of Consul's names. */
  services(
    catalog: Readonly<Record<string, readonly string[] | null>>,
    entriesOf: (service: string) => Promise<readonly ConsulEntry[]>,
  ): Promise<readonly string[]>
  /** The records of a service, by encoded instance id. The entries are sorted from the oldest change to the newest. */
  records(service: string, entries: readonly ConsulEntry[]): Map<string, Uint8Array>
}
