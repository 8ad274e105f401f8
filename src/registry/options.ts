import type { CoordinationClient } from '../coordination/shared.ts'
import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  optionError,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/host/index.ts'
import { DEFAULT_ROOT } from './core/index.ts'

export interface RegistryOptions {
  /** Name of this application, which selects its cache file. Without a name there is no cache. */
  readonly app?: string
  /** Folder of the cache file, or false for none. Default: `fenbu` in the user's cache folder. */
  readonly cacheFolder?: string | false
  /** Top-level znode, or first part of the keys. Default `fenbu`. Applications with different roots do not see each other. */
  readonly root?: string
  /** Shortest interval between two reads of a list, in ms; changes in between are coalesced. Default 100. */
  readonly coalesceMs?: number
  /** Interval at which own registrations and watched lists are verified even without events, and `dns:` names are resolved, in ms. Default 10,000. */
  readonly verifyMs?: number
  /**
   * Time for which the previous list is kept after more than half of the instances vanished, in ms. Default 10,000. If
   * it is shorter than the providers' reconnection time, a registry restart empties the list.
   */
  readonly confirmGraceMs?: number
  /** Timeout of `register`, after which the registration is withdrawn, in ms. Default 10,000. */
  readonly registerTimeoutMs?: number
  /** Timeout of `update` and `deregister`, in ms. Default 3,000. */
  readonly changeTimeoutMs?: number
  /** Time after which the registrations of a dead process expire, in ms; the registry may clamp it, and Nacos has its own. Default 10,000. */
  readonly sessionTimeoutMs?: number
  /**
   * Enables TLS for `zookeeper:`, `fenbu:`, `etcd:`, `consul:`, `nacos:` and `eureka:`, and configures it for `rediss:`. `ca` verifies the
   * servers; `cert` and `key` identify this client.
   */
  readonly tls?: TlsOptions
  /**
   * Whether a missing table of a PostgreSQL registry is created. Default true. If false, the registry is refused with the
   * cause `ENGINE_TABLE_MISSING`; `fenbu schema` creates the table.
   */
  readonly createTables?: boolean
  /** An existing client for `zookeeper:` and `fenbu:`, used instead of a new connection. The registry does not close it. */
  readonly coordination?: CoordinationClient
}

/** Time that startup waits for the registry before it falls back to the cached lists, or to its other registries, in ms. */
export const CACHE_TIMEOUT_MS = 500

export interface ResolvedRegistryOptions {
  readonly app: string | undefined
  readonly cacheFolder: string | false | undefined
  readonly root: string
  readonly coalesceMs: number
  readonly verifyMs: number
  readonly confirmGraceMs: number
  readonly registerTimeoutMs: number
  readonly changeTimeoutMs: number
  readonly sessionTimeoutMs: number
  readonly tls: TlsOptions | undefined
  readonly createTables: boolean
  readonly coordination: CoordinationClient | undefined
}

export const REGISTRY_DEFAULTS: ResolvedRegistryOptions = {
  app: undefined,
  cacheFolder: undefined,
  root: DEFAULT_ROOT,
  coalesceMs: 100,
  verifyMs: 10_000,
  confirmGraceMs: 10_000,
  registerTimeoutMs: 10_000,
  changeTimeoutMs: 3_000,
  sessionTimeoutMs: 10_000,
  tls: undefined,
  createTables: true,
  coordination: undefined,
}

const ROOT = /^[A-Za-z0-9_-]{1,100}$/

export function resolveRegistryOptions(options: RegistryOptions = {}): ResolvedRegistryOptions {
  const where = 'registry'
  const d = REGISTRY_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  const duration = (name: keyof RegistryOptions & `${string}Ms`, min: number): number =>
    wholeNumberOption(where, name, options[name], d[name], min, TIMER_MS_MAX)
  const root = stringOption(where, 'root', options.root, d.root)
  if (!ROOT.test(root)) throw invalidOption(where, 'root', root, 'letters, digits, - and _')
  const { coordination, tls } = options
  if (coordination !== undefined && typeof coordination?.onState !== 'function')
    throw invalidOption(where, 'coordination', coordination, 'a client of fenbu/coordination')
  if (tls !== undefined) checkClientTls(tls)
  if (tls !== undefined && coordination !== undefined)
    throw optionError(
      'OPTION_INVALID',
      'registry: tls does not apply to the client in the option coordination; give it to that client instead',
    )
  return {
    app: options.app === undefined ? undefined : stringOption(where, 'app', options.app, ''),
    cacheFolder: options.cacheFolder === false ? false : folderOption(options.cacheFolder),
    root,
    coalesceMs: duration('coalesceMs', 0),
    verifyMs: duration('verifyMs', 1),
    confirmGraceMs: duration('confirmGraceMs', 0),
    registerTimeoutMs: duration('registerTimeoutMs', 1),
    changeTimeoutMs: duration('changeTimeoutMs', 1),
    sessionTimeoutMs: duration('sessionTimeoutMs', 1),
    tls,
    createTables: booleanOption(where, 'createTables', options.createTables, d.createTables),
    coordination,
  }
}

/** The time limit of one call. */
export function timeoutOption(where: string, timeoutMs: number | undefined, fallbackMs: number): number {
  return wholeNumberOption(where, 'timeoutMs', timeoutMs, fallbackMs, 1, TIMER_MS_MAX)
}

function folderOption(folder: unknown): string | undefined {
  if (folder === undefined) return undefined
  if (typeof folder !== 'string' || folder === '')
    throw invalidOption('registry', 'cacheFolder', folder, 'a folder, or false for no cache')
  return folder
}
