import { openCoordinationEngine, type ZooKeeperEngine } from '../../coordination/shared.ts'
import { connect as connectMq, type MqClient } from '../../mq/index.ts'
import {
  isFenbuError,
  runWithTimeout,
  type Timers,
  unlessCode,
  withoutCredentials,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { inspectError } from './errors.ts'
import { type InspectSettings, tlsFor, urlsOf } from './settings.ts'
import {
  checkLogTables,
  hasTable,
  isReplicatedLog,
  openDatabases,
  type Targets,
} from './transactions/index.ts'

interface Closable {
  close(): unknown
}

/** Longest wait for a client to close, in ms. A pool waits for its statements, even on a server that hangs. */
const CLOSE_MS_MAX = 2_000
/** The servers and the chroot of a URL that has one. */
const CHROOT = /^((?:zookeeper|fenbu):\/\/[^/?#]*)(\/[^?#]*[^/?#])/

/**
 * Clients that stay open between polls. One is opened at its first use. After a failure or an abort it is closed, which ends
 * the abandoned work, and the next use opens another.
 */
export class KeptClients {
  readonly #opened = new Map<string, Promise<Closable>>()

  async use<Client extends Closable, Result>(
    name: string,
    open: () => Promise<Client>,
    read: (client: Client) => Promise<Result>,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    const opening = this.#opened.get(name) ?? open()
    this.#opened.set(name, opening)
    const discard = (): void => {
      if (this.#opened.get(name) !== opening) return
      this.#opened.delete(name)
      void closeQuietly(opening)
    }
    signal?.addEventListener('abort', discard)
    try {
      return await read((await opening) as Client)
    } catch (error) {
      // Other pages may be using the client, and this refusal says nothing against it.
      if (!isFenbuError(error, 'COORDINATION_NO_AUTH')) discard()
      throw error
    } finally {
      signal?.removeEventListener('abort', discard)
    }
  }

  async close(): Promise<void> {
    const all = [...this.#opened.values()]
    this.#opened.clear()
    await Promise.all(all.map(closeQuietly))
  }
}

/** Bounds a wait for an engine, and rejects with `INSPECT_TIMEOUT`. `work` must end when its signal aborts. */
export function withinTime<Result>(
  timers: Timers,
  limit: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const timedOut = (): Error => inspectError('INSPECT_TIMEOUT', `no answer within ${limit.timeoutMs} ms`)
  return runWithTimeout(timers, { ...limit, timedOut }, work)
}

/** Runs an action with a client of its own, so that a failed poll cannot interrupt it. At `timeoutMs`, it closes the client. */
export async function withOwn<Client extends Closable, Result>(
  opening: Promise<Client> | Client,
  use: (client: Client) => Promise<Result>,
  timeoutMs: number = Number.POSITIVE_INFINITY,
): Promise<Result> {
  const client = await opening
  try {
    return await withinTime(nodeTimers, { timeoutMs }, () => use(client))
  } finally {
    await closeQuietly(Promise.resolve(client))
  }
}

/**
 * Rejects with `INSPECT_NOT_FOUND` if the chroot of a URL does not exist. A client would create it, open to everyone, and a
 * misspelt one would then look like a deployment without problems.
 */
export async function checkChroot(settings: InspectSettings, url: string): Promise<void> {
  const [, servers, path] = CHROOT.exec(url) ?? []
  if (servers === undefined || path === undefined) return
  const isMissing = await withOwn(openTree(settings, servers), ({ client }) =>
    unlessCode(
      client.exists(path).then((stat) => !stat),
      'COORDINATION_NO_AUTH',
    ),
  )
  if (isMissing)
    throw inspectError(
      'INSPECT_NOT_FOUND',
      `${withoutCredentials(servers)} has no znode ${path}; correct the path in the URL, or start the application that creates it`,
    )
}

export async function openTree(settings: InspectSettings, url: string): Promise<ZooKeeperEngine> {
  await checkChroot(settings, url)
  const { timeoutMs: callTimeoutMs, digest: secret } = settings
  const credentials = secret ? { credentials: [{ scheme: 'digest', secret }] } : {}
  return await openCoordinationEngine(url, { callTimeoutMs, ...credentials, ...tlsFor(settings, url) })
}

export function openBroker(settings: InspectSettings): MqClient {
  const [url] = urlsOf(settings, 'mq')
  return connectMq(url, { sendTimeoutMs: settings.timeoutMs, ...tlsFor(settings, url) })
}

export async function openTargets(settings: InspectSettings): Promise<Targets & Closable> {
  const [url] = urlsOf(settings, 'log')
  await checkUsedFile(url, 'fenbu_coordinator', 'decision log')
  await checkLogTables(url)
  for (const each of Object.values(settings.databases))
    await checkUsedFile(each, 'fenbu_prepared', 'database')
  const tree = isReplicatedLog(url) ? await openTree(settings, url) : undefined
  try {
    const { databases, close } = await openDatabases(settings.databases)
    return {
      log: tree?.client ?? url,
      databases,
      schema: settings.schema,
      close: () => Promise.all([close(), tree?.close()]),
    }
  } catch (error) {
    await tree?.close()
    throw error
  }
}

/** The transaction manager would add its tables to any other SQLite file, and switch it to WAL. */
async function checkUsedFile(url: string, table: string, role: string): Promise<void> {
  if (url.startsWith('sqlite:') && !(await hasTable(url, table)))
    throw inspectError(
      'INSPECT_NOT_FOUND',
      `${url} is not a ${role} of fenbu/transaction: it has no table ${table}; correct the path, or start the application that uses it`,
    )
}

/** The caller has the result or the first error already, and a client that did not open has nothing to close. */
async function closeQuietly(opening: Promise<Closable>): Promise<void> {
  const closed = Promise.allSettled([opening.then((client) => client.close())])
  await withTimeout<unknown>(nodeTimers, CLOSE_MS_MAX, closed, () => undefined)
}
