import { type AsyncClosable, describeError } from '../base/index.ts'

/** The features that an engine can back. */
export type EngineRole = 'coordination' | 'registry' | 'lock' | 'limits' | 'mq'

export interface EngineCallOptions {
  readonly signal?: AbortSignal
  /** Time limit, ms. Default 5,000. */
  readonly timeoutMs?: number
  /**
   * Marks the renewal of a lease, which must not wait behind other requests or fail with them. Redis, etcd and Consul send
   * it on a separate connection; a PostgreSQL connection runs it ahead of its queued statements.
   */
  readonly isRenewal?: boolean
  /**
   * Marks a read whose reply can be large. On Redis without Cluster, etcd and Consul its time limit starts again while bytes
   * arrive, so the caller bounds it with `signal`.
   */
  readonly isLarge?: boolean
  /** Makes PostgreSQL's planner use an index, whatever its statistics say. The values must not be objects or arrays. */
  readonly byIndex?: boolean
}

export interface EngineHealth {
  /** `degraded`: the connection is lost and may come back without loss. */
  readonly state: 'up' | 'degraded' | 'down'
  /** Round-trip time of the probe, in ms; undefined unless up. */
  readonly roundTripMs: number | undefined
  /** Readable reason why it is not up. */
  readonly problem: string | undefined
}

/** An external server, identified by a URL. Creating one does no I/O. */
export interface Engine extends AsyncClosable {
  /** Kind of engine, such as `zookeeper`. */
  readonly name: string
  /** Without credentials. */
  readonly url: string
  /** The error for which the first connection or a login has failed, until there is a connection. */
  readonly problem?: Error | undefined
  /** Resolves once it has answered; fails with `ENGINE_UNREACHABLE`. */
  ready(options?: EngineCallOptions): Promise<void>
  /** Queries the server's product name and version. */
  version(options?: EngineCallOptions): Promise<string>
  /** Never fails: an engine that does not answer is `down`. */
  health(options?: EngineCallOptions): Promise<EngineHealth>
  /** Releases this handle, whose calls then fail with `ENGINE_CLOSED`. A shared connection closes with its last handle. */
  close(): Promise<void>
}

/** The health of an engine that is up if `probe` resolves. */
export async function healthOf(probe: () => Promise<unknown>): Promise<EngineHealth> {
  const startMs = performance.now()
  try {
    await probe()
    return { state: 'up', roundTripMs: performance.now() - startMs, problem: undefined }
  } catch (error) {
    return { state: 'down', roundTripMs: undefined, problem: describeError(error) }
  }
}

/** `mysql` includes MariaDB. */
export type SqlDialect = 'postgres' | 'mysql' | 'sqlite'
