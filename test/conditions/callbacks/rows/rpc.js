import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { currentCall, defineService, prometheusText, sharedSecrets } from 'fenbu/rpc'
import { forEach, uniqueName } from '../../cell.js'
import { PROTOCOLS, post, SERVICE, serve } from '../../setups/rpc.js'
import { abortListener, awaited, decline, listener, plain, schemaOf, validation } from '../kinds.js'

const SECRET = 's'.repeat(32)
const ANY = schemaOf((value) => ({ value }))
const PASS_ON = { good: (_call, next) => next() }
const succeed = () => 'done'
const codeOf = (proxy) => proxy.run('a').catch(({ code }) => code)

async function calling(options, run = succeed, call = (proxy) => proxy.run('a')) {
  const { dial } = await serve({ run }, options)
  return () => call(dial())
}

function tlsOf(side) {
  const read = (name) => readFileSync(new URL(`../../../platform/host/certificates/${name}`, import.meta.url))
  return { ca: read('ca.crt'), cert: read(`${side}.crt`), key: read(`${side}.key`) }
}

const defined = (run) =>
  calling({ definition: defineService(SERVICE, { version: '1.0.0', methods: { run } }) })

/** Makes a call that is cancelled once the function for `optionsOf` has got a signal. */
const cancelled = (optionsOf) => async (listen) => {
  const caller = new AbortController()
  const { run, ...options } = optionsOf((signal) => Promise.all([listen(signal), caller.abort()]))
  const use = await calling(options, run, (proxy) => codeOf(proxy.with({ signal: caller.signal })))
  await use()
}

export const rows = {
  ...forEach(PROTOCOLS, (protocol) => ({
    [`${protocol} handler`]: awaited(['rpc RpcServer.provide(implementation)'], (fn) =>
      calling({ protocol }, fn),
    ),
    [`${protocol} onHandlerFailure`]: listener(
      ['rpc RpcServerOptions.onHandlerFailure'],
      'onHandlerFailure',
      (onHandlerFailure) => calling({ protocol, server: { onHandlerFailure } }, decline, codeOf),
      { gate: protocol === 'RPC' ? ['throws', 'rejects'] : [] },
    ),
    [`${protocol} onCallTrace`]: listener(
      ['rpc RpcClientOptions.onCallTrace'],
      'onCallTrace',
      (onCallTrace) => calling({ protocol, client: { onCallTrace } }),
    ),
    [`${protocol} client interceptor`]: awaited(
      ['rpc RpcClientOptions.interceptors'],
      (fn) => calling({ protocol, client: { interceptors: [fn] } }),
      PASS_ON,
    ),
    [`${protocol} provider interceptor`]: awaited(
      ['rpc RpcServerOptions.interceptors'],
      (fn) => calling({ protocol, server: { interceptors: [fn] } }),
      PASS_ON,
    ),
    [`${protocol} authorize`]: plain(
      ['rpc RpcServerOptions.authorize'],
      'authorize',
      () => true,
      (authorize) => calling({ protocol, server: { authorize } }),
      { throwFails: false },
    ),
  })),
  server: plain(
    ['rpc RpcClientOptions.server'],
    'server',
    () => undefined,
    (server) => calling({ client: { server } }),
  ),
  authenticate: awaited(
    ['rpc RpcServerOptions.authenticate'],
    (authenticate) => calling({ server: { authenticate } }),
    { good: () => 'ann', hook: 'authenticate' },
  ),
  'authenticate over HTTP': awaited(
    [],
    async (authenticate) => {
      const { server } = await serve({ run: succeed }, { server: { authenticate, http: { port: 0 } } })
      return async () => assert.equal((await post(server)).status, 200)
    },
    { good: () => 'ann', hook: 'authenticate' },
  ),
  principalOf: plain(
    ['rpc RpcServerOptions.principalOf'],
    'principalOf',
    () => 'ann',
    (principalOf) =>
      calling({
        server: {
          principalOf,
          authorize: ({ principal }) => principal !== undefined,
          tls: { ...tlsOf('server'), requireClientCertificate: true },
        },
        client: { tls: tlsOf('client') },
      }),
    { throwFails: false },
  ),
  'credentials.token': awaited(
    ['rpc ClientCredentials.token'],
    (token) =>
      calling({ server: { authenticate: () => 'ann' }, client: { credentials: { token, plainText: true } } }),
    { good: () => SECRET },
  ),
  'credentials.secret': awaited(
    ['rpc ClientCredentials.secret'],
    (secret) =>
      calling({
        server: { authenticate: sharedSecrets({ ann: SECRET }) },
        client: { credentials: { name: 'ann', secret } },
      }),
    { good: () => SECRET },
  ),
  'deduplicate.scope': awaited(
    ['rpc DeduplicateOptions.scope'],
    (scope) =>
      calling({ provide: { deduplicate: { scope } } }, succeed, (proxy) =>
        proxy.with({ idempotencyKey: uniqueName() }).run(),
      ),
    { good: () => 'ann' },
  ),
  'fallback.call': awaited(['rpc FallbackAnswer.call'], (call) =>
    calling({ service: { group: 'absent', fallback: { type: 'call', call } } }),
  ),
  'function argument': awaited([], (fn) =>
    calling(
      {},
      (back) => back(),
      (proxy) => proxy.run(fn),
    ),
  ),
  'function argument that the handler does not await': listener([], 'a function that was passed', (fn) =>
    calling(
      {},
      (back, last) => {
        void back()
        return last()
      },
      (proxy) => proxy.run(fn, () => new Promise((resolve) => setImmediate(resolve))),
    ),
  ),
  'input schema': validation((schema) => defined({ input: [schema], output: ANY })),
  'output schema': validation((schema) => defined({ input: [ANY], output: schema })),
  metrics: plain(
    ['rpc RpcServerOptions.metrics'],
    'metric source',
    () => [],
    async (fn) => {
      const { server } = await serve({ run: succeed }, { server: { http: { port: 0 }, metrics: [fn] } })
      return async () => assert.ok((await fetch(`http://127.0.0.1:${server.httpAddress.port}/metrics`)).ok)
    },
    { throwFails: false, gate: ['throws'] },
  ),
  prometheusText: plain(
    ['platform prometheusText(sources)'],
    'metric source',
    () => [],
    (fn) => () => prometheusText(fn),
  ),
  "listener of a handler's signal": abortListener(
    cancelled((wait) => ({ run: () => wait(currentCall().signal) })),
  ),
  "listener of an interceptor's signal": abortListener(
    cancelled((wait) => ({
      client: { interceptors: [(call, next) => wait(call.signal).then(() => next())] },
    })),
  ),
}
