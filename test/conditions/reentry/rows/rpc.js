import assert from 'node:assert/strict'
import { once } from 'node:events'
import { rows as callbacks } from '../../callbacks/rows/rpc.js'
import { forEach, until } from '../../cell.js'
import { rows as handles } from '../../closing/rows/rpc.js'
import { PROTOCOLS, post, SERVICE, serve } from '../../setups/rpc.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { notifiedOfClose, owned } from '../owners.js'

const limited = (handle, timeoutMs) => ({
  close: () => handle.close({ timeoutMs }),
  drain: () => handle.drain({ timeoutMs }),
})

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
  ...forEach(PROTOCOLS, (protocol) => ({
    [`a method over ${protocol}`]: owned({
      gate: protocol === 'RPC' ? ['awaits server.close', 'starts server.close'] : [],
      calls: ['trigger'],
      drains: ['server.close', 'server.drain'],
      async open(run, limitMs) {
        const { server, dial } = await serve({ run }, { protocol })
        const proxy = dial()
        return { server: limited(server, limitMs), trigger: () => proxy.run() }
      },
    }),
  })),
  'a method over HTTP': owned({
    calls: ['trigger'],
    drains: ['server.close'],
    async open(run, limitMs) {
      const { server } = await serve({ run }, { server: { http: { port: 0 } } })
      return { server: limited(server, limitMs), trigger: async () => assert.ok((await post(server)).ok) }
    },
  }),
  'a function that a caller passes': owned({
    calls: ['trigger'],
    drains: ['client.close'],
    async open(callback, limitMs) {
      const client = (await serve({ run: (back) => back() })).newClient()
      return {
        client: limited(client, limitMs),
        trigger: () => client.service(SERVICE, { version: '*' }).run(callback),
      }
    },
  }),
  "a listener of an interceptor's signal at the close": notifiedOfClose(
    async (listener) => {
      let signal
      const wait = (call, next) => {
        if (call.args.length === 0) return next()
        signal = call.signal
        return once(signal, 'abort')
      }
      const client = (await serve({ run() {} }, { client: { interceptors: [wait] } })).newClient()
      const proxy = client.service(SERVICE, { version: '*' })
      // The closing then has a connection to wait for.
      await proxy.run()
      proxy.run('waits').catch(() => {})
      await until('call', () => signal)
      signal.addEventListener('abort', listener)
      return client
    },
    { gate: ['closes again'] },
  ),
}
