import { randomBytes } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { App } from 'fenbu'
import type { ServiceWatch } from 'fenbu/registry'
import { errorMessage } from '../base/error-message.ts'
import { CATALOGUE } from '../domain/catalogue.ts'
import type { OrderEvent, Topics } from '../domain/topics.ts'
import type { Reply } from '../gateway/http-endpoint.ts'
import type { GovernanceStats } from '../telemetry/governance-stats.ts'
import { Board } from './board.ts'
import { Feed } from './feed.ts'
import { PageFiles } from './files.ts'
import { routePage } from './routes.ts'
import type { Command, ServiceView, ShopState } from './state.ts'
import { SupervisorClient } from './supervisor-client.ts'

/** Serves the web page from the gateway, combining the gateway's own state with the supervisor's. */
export class GatewayPage {
  readonly board: Board = new Board()
  readonly #app: Pick<App, 'status'>
  readonly #guards: () => GovernanceStats
  readonly #watches: readonly (readonly [string, ServiceWatch])[]
  readonly #files: PageFiles = new PageFiles()
  readonly #token: string = randomBytes(16).toString('hex')
  readonly #supervisor: SupervisorClient
  readonly #feed: Feed

  /** `guards` returns the governance statistics of this process. */
  constructor(
    app: Pick<App, 'status' | 'registry'>,
    services: readonly string[],
    guards: () => GovernanceStats,
  ) {
    this.#app = app
    this.#guards = guards
    this.#watches = services.map((service) => [service, app.registry.watch(service)])
    this.#supervisor = new SupervisorClient((trace) => this.board.add(trace))
    this.#feed = new Feed(
      () => this.state(),
      (watched) => this.#supervisor.watched(watched),
    )
  }

  /** Subscribes to the events of asynchronous orders, as soon as the broker is reachable. */
  async follow({ settled, shipped, notified }: Topics): Promise<void> {
    const onEvent = ({ id, stage }: OrderEvent): void => this.board.reached(id, stage)
    const options = { prefetch: 100, expiresMs: 60_000, timeoutMs: 2 ** 31 - 1 }
    try {
      await Promise.all(
        [settled, shipped, notified].map((topic) => topic.subscribe('page', onEvent, options)),
      )
    } catch (error) {
      console.error(`cannot subscribe to order events: ${errorMessage(error)}`)
    }
  }

  /** Returns undefined if the URL is not a route of the page. */
  route(request: IncomingMessage, url: URL): Reply | undefined {
    const backend = {
      files: this.#files,
      feed: this.#feed,
      state: () => this.state(),
      command: (command: Command) => this.#supervisor.command(command),
    }
    return routePage(backend, request, url)
  }

  state(): ShopState {
    const { run, processes, happenings, guards, totals } = this.#supervisor
    const { registry, notes } = this.#app.status
    return {
      run,
      token: this.#token,
      catalogue: [...CATALOGUE].map(([item, priceFen]) => ({ item, priceFen })),
      processes,
      happenings,
      registry: {
        url: registry.url,
        state: registry.state,
        notes,
        services: this.#watches.map(([service, watch]) => viewOf(service, watch)),
      },
      orders: this.board.orders,
      totals,
      governance: this.board.decisions.view,
      guards: [this.#guards(), ...guards],
      calls: this.board.calls,
    }
  }

  /** Ends the event streams, which would keep the gateway from draining. */
  close(): void {
    this.#feed.close()
  }
}

function viewOf(service: string, { current }: ServiceWatch): ServiceView {
  const instances = (current?.instances ?? []).map(({ id, host, port, version, state, metadata }) => ({
    id,
    name: metadata['name'] ?? id,
    pid: metadata['pid'] ?? '',
    address: `${host}:${port}`,
    version,
    state,
  }))
  return { service, source: current?.source ?? 'none', revision: current?.revision ?? 0, instances }
}
