// Runs one side of RPC from the compiled code in its own process, so that its memory can be measured. Arguments:
// `server` and options as JSON, or `client`, which makes the calls that its parent requests. Reports its memory on
// request.
import { openRegistry } from '../../dist/registry/index.js'
import { createRpcClient, createRpcServer, currentCall } from '../../dist/rpc/index.js'

const [side, options] = process.argv.slice(2)
/** Time limit for the call of an honest client, in ms. It allows for a machine that is ten times slower under load. */
const HONEST_MS_MAX = 10_000
const MIB = 1024 * 1024

const memory = async (full) => {
  // External memory is freed a little later than the objects that referenced it.
  for (let i = 0; full && i < 3; i++) {
    globalThis.gc?.()
    await new Promise((resolve) => setImmediate(resolve))
  }
  const { rss, heapUsed, external } = process.memoryUsage()
  return { rss, held: heapUsed + external }
}

const answers = side === 'server' ? await serve() : client()
process.on('message', async ({ id, question, ...more }) => {
  process.send({ id, report: await answers[question](more) })
})
process.on('disconnect', () => process.exit())
if (side === 'client') process.send({ port: 0, httpPort: 0 })

async function serve() {
  const large = new Uint8Array(MIB)
  const text = 'x'.repeat(MIB)
  let served = 0
  const server = await createRpcServer({ http: {}, onHandlerFailure: () => {}, ...JSON.parse(options) })
  await server.provide('echo', {
    echo: (value) => value,
    // Waits until the call is aborted.
    hold: () =>
      new Promise((_, reject) => {
        currentCall().signal.addEventListener('abort', () => reject(new Error('gone')))
      }),
    large() {
      served++
      return large
    },
    largeText() {
      served++
      return text
    },
    async *largeStream() {
      for (;;) {
        served++
        yield large
      }
    },
  })
  process.send({ port: server.address.port, httpPort: server.httpAddress.port })
  return { memory: async ({ gc }) => ({ ...(await memory(gc)), inFlight: server.inFlight, served }) }
}

function client() {
  let outcomes = []
  let honest
  return {
    memory: async ({ gc }) => ({ ...(await memory(gc)), outcomes }),
    /** Calls `s.a` at a port; `read`: takes one message of each stream and then no more. */
    async call({ port, calls, read }) {
      outcomes = []
      const client = await clientOf('s', port, { timeoutMs: 2_000 })
      for (let i = 0; i < calls; i++) {
        const call = client.invoke('s', 'a')
        const settled = read ? call[Symbol.asyncIterator]().next() : call
        settled.then(
          () => outcomes.push('ok'),
          (error) => outcomes.push(error.code),
        )
      }
    },
    async beHonest({ port }) {
      honest = { over: false, slowestMs: 0, failure: undefined }
      const client = await clientOf('echo', port, { timeoutMs: HONEST_MS_MAX })
      honest.ended = callHonestly(client, honest)
    },
    async experience() {
      honest.over = true
      await honest.ended
      return honest.failure ?? honest.slowestMs
    },
  }
}

async function clientOf(service, port, options) {
  const registry = await openRegistry(`static:${service}=127.0.0.1:${port}`)
  return createRpcClient({ registry, ...options })
}

/** One call after the other. */
async function callHonestly(client, honest) {
  try {
    while (!honest.over) {
      const started = performance.now()
      const heard = await client.invoke('echo', 'echo', ['honest'])
      if (heard !== 'honest') throw new Error(`heard ${heard}`)
      honest.slowestMs = Math.max(honest.slowestMs, performance.now() - started)
    }
  } catch (error) {
    honest.failure = error.message
  }
  await client.close()
}
