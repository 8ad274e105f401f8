import { describeProblem } from '../../platform/base/index.ts'
import { isLogging, log } from '../../platform/telemetry/index.ts'

/** The servers that run inside the application's process: one for each distinct `embedded:` URL. */
export class EmbeddedServers {
  readonly #running = new Map<string, { readonly url: string; close(): Promise<void> }>()
  readonly #notes: string[] = []

  get any(): boolean {
    return this.#running.size > 0
  }

  /** Unexpected failures of these servers. */
  get notes(): readonly string[] {
    return this.#notes
  }

  /** Returns the URL to connect to, after starting a server if `url` is `embedded:`. Rejects with `SERVER_…`. */
  async resolve(url: string): Promise<string> {
    if (!/^embedded:/i.test(url)) return url
    const known = this.#running.get(url)
    if (known) return known.url
    const { startEmbedded } = await import('../../server/index.ts')
    const data = url.slice('embedded:'.length)
    const server = await startEmbedded({
      port: 0,
      ...(data === '' ? { temporary: true } : { data }),
      // The stored sessions belong to an earlier process, and cannot be resumed on a new port.
      hasLostClients: true,
    })
    server.onDeath((error) => {
      this.#notes.push(`${url}: ${describeProblem(error)}`)
      if (isLogging()) log('warning', { type: 'FenbuEmbeddedServer', problem: `${url} has stopped`, error })
      else process.emitWarning(error)
    })
    this.#running.set(url, server)
    return server.url
  }

  async close(): Promise<void> {
    for (const server of this.#running.values()) await server.close()
  }
}
