import type { Lease } from '../lock/index.ts'
import { FenbuError, isFenbuError } from '../platform/base/index.ts'
import type { App } from './app.ts'
import { connectEngines } from './engines/connect-engines.ts'
import type { ConnectTargets, LockLeaseOf } from './engines/targets.ts'
import type { ConnectOptions } from './options.ts'
import { closeAll } from './shutdown/close-all.ts'

/**
 * Connects an application to its engines: one URL for all capabilities, or one for each. Resolves when every engine has
 * answered. If the registry does not answer but its cache file holds instance lists from an earlier run, the
 * application starts on those, and `status.notes` says so.
 *
 * It waits up to 5 s for the governance rules, and for a store that holds only limits. Without them it warns and starts.
 *
 * With `provide.http`, it opens that port for probes and metrics. A call that arrives during the start waits for its service.
 *
 * Without a first argument, the URLs come from `FENBU_URL` and the variables of each capability, such as
 * `FENBU_MQ_URL`.
 *
 * Rejects with `APP_ENGINE_UNREACHABLE` naming the engine, `ENGINE_…` for an invalid URL, or `SERVER_…` for
 * `embedded:`.
 *
 * ```ts
 * const app = await connect('fenbu://localhost', { name: 'shop' })
 * await app.provide<OrderService>('order', new Orders(), { methods: ['buy'] })
 * const orders = app.service<OrderService>('order')
 * await orders.buy('HHKB键盘')
 * await app.close()
 * ```
 */
export async function connect<const To extends string | URL | ConnectTargets | undefined = undefined>(
  to?: To,
  options: ConnectOptions = {},
): Promise<App<LockLeaseOf<To>>> {
  const app = await connectEngines(to, options)
  try {
    await app.openHttpPort()
  } catch (error) {
    await closeAll([() => app.close()])
    if (!isFenbuError(error, 'HOST_ADDRESS_IN_USE')) throw error
    const advice =
      'connect opens its ports at once because of the option provide.http, which a script should leave out'
    throw new FenbuError(error.code, error.outcome, `${error.message}; ${advice}`, { cause: error.cause })
  }
  // The result type omits the fencing token if the lock engine has none.
  return app as App<Lease> as App<LockLeaseOf<To>>
}
