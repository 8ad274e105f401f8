import type { CoordinationClient } from '../../coordination/shared.ts'
import type { Instance } from '../core/index.ts'
import type { ConsulLayout } from '../leased/consul-layout.ts'
import type { LeaseStore } from '../leased/lease-store.ts'
import type { NacosLayout } from '../nacos/layout.ts'
import type { ResolvedRegistryOptions } from '../options.ts'

/** The registry format of another framework, for each engine that it supports. */
export interface ForeignLayout {
  /** For messages, such as `Dubbo`. */
  readonly name: string
  /** Returns the layout in ZooKeeper or a fenbu server. */
  tree(options: ResolvedRegistryOptions): TreeLayout
  nacos(options: ResolvedRegistryOptions): Promise<NacosLayout>
  consul?(namespace: string): ConsulLayout
  eureka?(url: string, options: ResolvedRegistryOptions): Promise<LeaseStore>
}

export interface TreeLayout {
  services(tree: TreeView): Promise<readonly string[]>
  /** Reads the instances of a service. The driver validates them, and keeps the first of each id. */
  instances(service: string, tree: TreeView): Promise<readonly Instance[]>
  /** The ephemeral znodes of an own instance that is up. A draining instance has none. */
  znodes(instance: Instance): readonly Znode[]
  /** Ephemeral znodes that describe all own instances together, in the order of their creation. */
  sharedZnodes?(instances: readonly Instance[]): readonly Znode[]
  /** Removes secrets from the text of an error, which may quote the path of an own znode. */
  redact?(text: string): string
  /** Writes the persistent znodes of an own instance. Idempotent. */
  prepare?(instance: Instance, client: CoordinationClient, signal: AbortSignal): Promise<void>
}

export interface Znode {
  readonly path: string
  readonly text: string
}

/** Read access to the tree. A change of anything that was read causes a new read of the list. */
export interface TreeView {
  /** Empty if the znode does not exist. */
  children(path: string): Promise<readonly string[]>
  /** Undefined if the znode does not exist. */
  text(path: string): Promise<string | undefined>
  /** Counts and logs a record that cannot be used, once for each `name`, which must hold no secret. */
  ignored(name: string, detail: string): void
}
