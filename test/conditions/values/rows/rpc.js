import { currentCall, defineError, defineService } from 'fenbu/rpc'
import { uniqueName } from '../../cell.js'
import { post, SERVICE, serve } from '../../setups/rpc.js'
import { BINARY, carrier, ERROR, JSON_TEXT, keyed, label, REFUSED, validated } from '../kinds.js'

const STRICT_JSON = { ...JSON_TEXT, 'a Buffer': REFUSED, NaN: REFUSED, [ERROR]: REFUSED }
const ANY = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } }

const proxyOf = async (run, options) => (await serve({ run }, options)).dial()
const echo = async (options) => (await proxyOf((value) => value, options)).run

export const rows = {
  MessagePack: carrier(['rpc ServiceOf(args)'], BINARY, () => echo()),
  JSON: carrier([], STRICT_JSON, () => echo({ client: { codec: 'json' } })),
  'stream and function argument': carrier([], BINARY, async () => {
    const proxy = await proxyOf(async function* (value, back) {
      yield await back(value)
    })
    return async (value) => {
      for await (const item of proxy.run(value, (same) => same)) return item
    }
  }),
  'data of an error': carrier(
    ['rpc ErrorDefinition(rest)', 'rpc DefinedError.new(data)'],
    BINARY,
    async () => {
      const declined = defineError('SHOP_DECLINED', { data: ANY })
      const proxy = await proxyOf((value) => Promise.reject(declined('declined', value)), {
        service: { errors: [declined] },
      })
      return (value) => proxy.run(value).catch((error) => error.data ?? Promise.reject(error))
    },
  ),
  'stored result of a key': carrier([], BINARY, async () => {
    const proxy = await proxyOf((value) => value, { provide: { deduplicate: {} } })
    return (value) => {
      const { run } = proxy.with({ idempotencyKey: uniqueName() })
      return run(value).then(() => run(value))
    }
  }),
  'last-good fallback': carrier([], BINARY, () => async (value) => {
    const { server, dial } = await serve(
      { run: (same) => same },
      { service: { fallback: { type: 'last-good' } } },
    )
    const proxy = dial()
    await proxy.run(value)
    await server.close()
    return proxy.run(value)
  }),
  'result over HTTP': carrier(
    [],
    { ...STRICT_JSON, 'a bigint': '4611686018427387905' },
    () => async (value) => {
      const response = await post(
        (await serve({ run: () => value }, { server: { http: { port: 0 } } })).server,
      )
      const body = JSON.parse((await response.text()).replace(/\d{19}/, '"$&"'))
      return response.ok ? body : Promise.reject(body)
    },
  ),
  schema: validated(BINARY, async (schema) => {
    const definition = defineService(SERVICE, {
      version: '1.0.0',
      methods: { run: { input: [schema], output: ANY } },
    })
    return echo({ definition })
  }),
  'idempotency key': keyed(
    async () => {
      let calls = 0
      const proxy = await proxyOf(() => ++calls, { provide: { deduplicate: {} } })
      return async (idempotencyKey) => calls < (await proxy.with({ idempotencyKey }).run())
    },
    { collides: ['half an emoji'] },
  ),
  metadata: label(async () => {
    const proxy = await proxyOf(() => currentCall().metadata.note)
    return (note) => proxy.with({ metadata: { note } }).run()
  }),
}
