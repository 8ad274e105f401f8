import { type App, connect } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import { readEngines, targetsOf } from '../run/engines.ts'
import type { RoleOptions } from './role-options.ts'

/**
 * Connection options of every process: `--engines URL` with the chroot of the run, `--run NAME`, `--cache FOLDER`, and
 * for providers `--advertise PORT`.
 */
export const CONNECT_OPTIONS = ['engines', 'run', 'cache', 'advertise'] as const

/**
 * Session timeout: the shortest that ZooKeeper grants by default. A killed provider's registration and locks expire
 * after it; until then its callers detect the failure themselves.
 */
export const SESSION_MS = 4_000

/** Connects a process of the shop. */
export function connectShop(options: RoleOptions): Promise<App<Lease>> {
  const cacheFolder = options.text('cache', '')
  const advertisePort = options.number('advertise', 0, 65_535)
  return connect(targetsOf(readEngines(options.text('engines'))), {
    name: 'shop',
    sessionTimeoutMs: SESSION_MS,
    registry: { cacheFolder: cacheFolder === '' ? false : cacheFolder },
    provide: advertisePort === 0 ? {} : { advertisePort },
  })
}
