import dns from 'node:dns'
import { BackgroundTask } from '../platform/base/index.ts'
import { nodeTaskWorld, reasonOf } from '../platform/host/index.ts'
import { TaskLog } from '../platform/telemetry/index.ts'
import type { ResolvedRegistryOptions } from './options.ts'

/** Time after which a lookup is reported as failed, in ms. It cannot be cancelled, so the next one waits for it. */
const LOOKUP_TIMEOUT_MS = 5_000
/** Initial and longest backoff after a failed lookup, in ms. */
const BACKOFF_MS = 100
const BACKOFF_MS_MAX = 2_000

/** Follows the addresses of one host name. A failed lookup keeps the last ones. Its timers keep no process alive. */
export class DnsName {
  /** Undefined until the first lookup has ended. */
  addresses: readonly string[] | undefined
  /** The reason why the last lookup failed. */
  problem: string | undefined
  readonly #task: BackgroundTask

  /** `onResult` is called after each lookup, and never synchronously. */
  constructor(name: string, { verifyMs, coalesceMs }: ResolvedRegistryOptions, onResult: () => void) {
    const log = new TaskLog(`DNS lookup of ${name}`)
    this.#task = new BackgroundTask(nodeTaskWorld, {
      run: async () => {
        this.addresses = await addressesOf(name)
        this.problem = undefined
        onResult()
      },
      timeoutMs: LOOKUP_TIMEOUT_MS,
      intervalMs: verifyMs,
      gapMs: coalesceMs,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: {
        failed: (error, failures) => {
          this.addresses ??= []
          this.problem = `the DNS lookup of ${name} failed: ${reasonOf(error)}`
          log.failed(error, failures)
          onResult()
        },
        recovered: () => log.recovered(),
      },
    })
    this.#task.wake()
  }

  /** Requests an early lookup, unless failed lookups are backing off. */
  refresh(): void {
    this.#task.schedule(0)
  }

  /** Does not wait for a lookup in flight, which may still call `onResult`. */
  close(): void {
    void this.#task.stop()
  }
}

/** Uses the system's resolver with the hints of `net.connect`, so that search domains and `/etc/hosts` apply. */
async function addressesOf(name: string): Promise<readonly string[]> {
  const records = await dns.promises.lookup(name, { all: true, hints: dns.ADDRCONFIG })
  if (records.length === 0) throw new Error('the name has no address')

  // A dual-stack name lists each replica twice. IPv4 reaches both a listener on 0.0.0.0 and one on ::.
  const ipv4 = records.filter(({ family }) => family === 4)
  return (ipv4.length > 0 ? ipv4 : records).map(({ address }) => address)
}
