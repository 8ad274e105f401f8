// Makes calls that fail, and handles some of them in the usual ways. Prints the rejections that Node reports as
// unhandled.

import { openRegistry } from '../../dist/registry/index.js'
import { createRpcClient, createRpcServer, FenbuError } from '../../dist/rpc/index.js'

const unhandled = []
process.on('unhandledRejection', (error) => unhandled.push(error.message))

const server = await createRpcServer({ onHandlerFailure: () => {} })
await server.provide('s', {
  fail: (name) => Promise.reject(new Error(name)),
  ok: () => 1,
  // A handler that does not await its callbacks.
  async ignores(tell, wait) {
    tell('fails')
    await wait()
    tell('is never answered')
  },
})
const registry = await openRegistry(`static:s=127.0.0.1:${server.address.port}`)
const client = createRpcClient({ registry })
const names = []
const fail = (name) => {
  names.push(name)
  return client.invoke('s', 'fail', [name], { metadata: { name } })
}

await fail('awaited').catch(() => {})
try {
  await fail('in try')
} catch {}
fail('caught later').catch(() => {})
fail('then with two').then(undefined, () => {})
await Promise.allSettled([fail('settled')])
await Promise.race([client.invoke('s', 'ok'), fail('lost the race')]).catch(() => {})
try {
  for await (const _ of fail('iterated'));
} catch {}
await client.invoke('s', 'ok')

const broken = () => {
  throw new FenbuError('TEST_BROKEN', 'unknown', 'broken')
}
await client.invoke('s', 'ignores', [broken, () => {}])
await client.invoke('s', 'ignores', [() => new Promise(() => {}), () => {}])

// These two are not handled.
void client.invoke('gone', 'nobody')
client.invoke('gone', 'derived').finally(() => {})

await client.invoke('s', 'ok')
setTimeout(async () => {
  await client.close()
  await server.close()
  process.send(unhandled)
  process.disconnect()
}, 100)
