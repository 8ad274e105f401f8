import { checkKnownOptions, invalidOption } from '../../platform/base/index.ts'
import type { AppStatus } from './status.ts'

const ENGINES = ['coordination', 'registry', 'mq'] as const

export interface HealthOptions {
  /**
   * Engines without which the application is not ready. Default none: an outage hits all instances at once, and would
   * take them all out of the load balancer, although calls go on with the last known instance lists.
   */
  readonly requires?: readonly (typeof ENGINES)[number][]
}

export interface AppHealth {
  /** False if only a restart helps: the embedded server has stopped. */
  readonly live: boolean
  /** False once the shutdown has begun, and while a required engine is unreachable. */
  readonly ready: boolean
  /** The current problems, as in `status.notes`. They may exist while the application is ready. */
  readonly notes: readonly string[]
}

/** Throws `OPTION_…`, also if a required engine was not given to `connect`. */
export function healthOf(
  status: AppStatus,
  { live, ready, isStopping }: Pick<AppHealth, 'live' | 'ready'> & { readonly isStopping: boolean },
  options: HealthOptions = {},
): AppHealth {
  checkKnownOptions('health', options, ['requires'])
  const { requires = [] } = options
  const present = ENGINES.filter((engine) => status[engine] !== undefined)
  if (!Array.isArray(requires) || !requires.every((engine) => present.includes(engine)))
    throw invalidOption(
      'health',
      'requires',
      requires,
      `a list of this application's engines: ${present.join(', ')}`,
    )
  const isUp = (engine: (typeof ENGINES)[number]): boolean =>
    engine === 'mq' ? status.mq?.problem === undefined : status[engine]?.state === 'connected'
  return {
    live,
    ready: ready && requires.every(isUp),
    notes: isStopping ? ['the application is shutting down'] : status.notes,
  }
}
