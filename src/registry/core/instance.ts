/** One registered provider of a service. */
export interface Instance {
  /** Unique for each registration: a restarted process is another instance. */
  readonly id: string
  readonly service: string
  /** Address of its RPC server. */
  readonly host: string
  readonly port: number
  /** The `dns:` name of a static list that has resolved to `host`. TLS checks the certificate against it. It is never stored. */
  readonly hostName?: string
  /** Semantic version of the service it provides, such as `1.2.0`. */
  readonly version: string
  /**
   * True in a static list whose URL names no version. `version` and `group` are then only the defaults, and
   * the provider may have others. It is never stored.
   */
  readonly isVersionAssumed?: boolean
  /** Separates sets of instances that must not see each other, such as regions. Default `default`. */
  readonly group: string
  /** Share of the calls relative to the others, 0 to 10,000; 0 takes no new calls. Default 100. */
  readonly weight: number
  /** Availability zone, for callers that prefer nearby instances; empty if unknown. */
  readonly zone: string
  /** `draining`: finishes its calls in flight, and accepts no new ones. */
  readonly state: InstanceState
  /** Wall clock of the registration, ms, for display and warm-up. */
  readonly registeredMs: number
  readonly metadata: Readonly<Record<string, string>>
}

export type InstanceState = 'up' | 'draining'

/**
 * Origin of a list. `live`: the registry's current state. `cached`: from the cache file, because the registry has not
 * answered yet. `kept`: the last good list plus any new instances, because the connection is lost or the registry sent
 * a list that suggests it has lost data.
 */
export type ListSource = 'live' | 'cached' | 'kept'

/** All instances of a service at one moment. */
export interface InstanceList {
  readonly service: string
  /** Counts up with every change (of the instances or the source) that this process has seen, from 1. */
  readonly revision: number
  /** Sorted by id. */
  readonly instances: readonly Instance[]
  readonly source: ListSource
}

/** The fields that a provider passes to `register`. */
export interface InstanceDescription {
  /** Name of the service. */
  readonly service: string
  /** Host name or IP address at which consumers reach the instance. */
  readonly host: string
  /** Port at which consumers reach the instance. */
  readonly port: number
  /** Default `1.0.0`. */
  readonly version?: string
  /** Default `default`. */
  readonly group?: string
  /** Default 100. */
  readonly weight?: number
  /** Default empty. */
  readonly zone?: string
  /** Default none. */
  readonly metadata?: Readonly<Record<string, string>>
}

/** The fields that can change while an instance is registered. */
export interface InstanceChange {
  /** The instance's share of the calls, relative to the other instances. Default: unchanged. */
  readonly weight?: number
  /** `draining` tells consumers to stop sending new calls. Default: unchanged. */
  readonly state?: InstanceState
}
