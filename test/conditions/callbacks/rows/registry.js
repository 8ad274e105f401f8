import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'
import { closing, given, uniqueName } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { awaited, listener, plain } from '../kinds.js'

const EMPTY = { instances: [], source: 'live' }
const WATCH = { current: EMPTY, ready: async () => EMPTY, subscribe: () => () => {}, close() {} }

/** Calls through a registry of the application's own. It lists no instance that answers. */
const callingThrough = (registry) => async () => {
  const client = createRpcClient({ registry, timeoutMs: 30_000 })
  const isExpected = (error) => ['RPC_NO_INSTANCE', 'RPC_UNREACHABLE'].includes(error?.code)
  try {
    await client.service('stock').run()
  } catch (error) {
    if (!isExpected(error)) throw error
  } finally {
    await client.close()
  }
}
const withWatch = (members) => callingThrough({ watch: () => ({ ...WATCH, ...members }) })

async function providingThrough(register) {
  const server = closing(await createRpcServer({ host: '127.0.0.1', port: 0, registry: { register } }))
  return async () => (await server.provide(uniqueName(), { run() {} })).withdraw()
}

export const rows = {
  'listener of a watch': listener(
    ['registry ServiceWatch.subscribe(listener)'],
    'watch.subscribe',
    async (fn) => {
      const { registry } = await openApp()
      const watch = registry.watch('stock')
      await watch.ready()
      watch.subscribe(fn)
      return async () =>
        void (await registry.register({ service: 'stock', host: '127.0.0.1', port: given.ports.pop() }))
    },
    { needs: ['ports'] },
  ),
  'own watch': plain(
    ['registry Registry.watch'],
    'watch',
    () => WATCH,
    (watch) => callingThrough({ watch }),
  ),
  'own status': plain(
    ['registry Registry.status'],
    'status',
    () => ({ url: 'own:' }),
    (status) => callingThrough({ watch: () => WATCH, status }),
    { effect: 'none', throwFails: false },
  ),
  'own onInstanceFailure': listener(
    ['registry Registry.onInstanceFailure'],
    'onInstanceFailure',
    async (onInstanceFailure) => {
      const listed = closing(await openRegistry(`static:stock=127.0.0.1:${given.ports[0]}`))
      return callingThrough({ watch: (service) => listed.watch(service), onInstanceFailure })
    },
    { needs: ['ports'] },
  ),
  'own subscribe': plain(['registry ServiceWatch.subscribe'], 'subscribe', WATCH.subscribe, (subscribe) =>
    withWatch({ subscribe }),
  ),
  'own ready': awaited(['registry ServiceWatch.ready'], (ready) => withWatch({ current: undefined, ready }), {
    good: WATCH.ready,
  }),
  'own close': listener(['registry ServiceWatch.close'], 'close', (close) => withWatch({ close }), {
    throwFails: true,
  }),
  'own register': awaited(['registry Registry.register'], providingThrough, {
    good: () => ({ deregister() {}, update() {} }),
  }),
  'own deregister': awaited(['registry Registration.deregister'], (deregister) =>
    providingThrough(() => ({ deregister, update() {} })),
  ),
}
