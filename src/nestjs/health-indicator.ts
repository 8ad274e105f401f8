import type { App, HealthOptions } from '../app/index.ts'

/** A `HealthIndicatorResult` of Terminus. */
export type FenbuHealthResult = Record<
  string,
  { readonly status: 'up' | 'down'; readonly notes: readonly string[] }
>

/** A health indicator for `@nestjs/terminus` 11 and later: `health.check([() => fenbu.isReady()])`. */
export class FenbuHealthIndicator {
  readonly #app: Pick<App, 'health'>

  constructor(app: Pick<App, 'health'>) {
    this.#app = app
  }

  /**
   * Down until the services, consumers and workflows have started, during the shutdown, and while an engine in
   * `options.requires` is unreachable.
   */
  isReady(key = 'fenbu', options?: HealthOptions): FenbuHealthResult {
    const { ready, notes } = this.#app.health(options)
    return { [key]: { status: ready ? 'up' : 'down', notes } }
  }

  /** Down if only a restart helps. */
  isLive(key = 'fenbu'): FenbuHealthResult {
    const { live, notes } = this.#app.health()
    return { [key]: { status: live ? 'up' : 'down', notes } }
  }
}
