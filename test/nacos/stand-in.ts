// A stand-in for Nacos, for the gate. The deep run applies the same tests to real servers, and `recorded.test.ts` checks the
// client against their messages. Like Nacos, it answers from caches that lag behind the writes.
import { createHash, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:http2'
import { text } from 'node:stream/consumers'
import { encodeMessage, MessageReader } from '../../src/platform/engines/nacos/payload.ts'
import { freeNacosPort } from './ports.ts'

const CACHE_DELAY_MS = 20
const SILENCE_MS_MAX = 25_000
const METADATA_LENGTH_MAX = 1_024
const PASSWORD = 'p@ss 键'
/** The requests that each account may not make. */
const ACCOUNTS = { admin: /^$/, consumer: /Instance|Config/ }

const failure = (errorCode, message) => ({ resultCode: 500, errorCode, message })
const serviceKey = ({ namespace, groupName, serviceName }) => `${namespace}/${groupName}/${serviceName}`
const configKey = ({ tenant, group, dataId }) => `config:${tenant}/${group}/${dataId}`
const md5Of = (content) => createHash('md5').update(content).digest('hex')

/** Serves the two gRPC methods. `answer(connection, message, bytes)` returns the bytes of the reply, and `received` gets the others. */
export function grpcServer({ answer, received }) {
  return createServer().on('stream', (stream, headers) => {
    const { session } = stream
    const reader = new MessageReader()
    const chunks = []
    stream.on('error', () => {})
    if (stream.destroyed || stream.closed) return
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
    stream.on('data', async (chunk) => {
      chunks.push(chunk)
      for (const message of reader.push(chunk))
        if (headers[':path'] === '/Request/request')
          stream.end(await answer(session, message, Buffer.concat(chunks)))
        else received(session, message, stream)
    })
  })
}

/** Without `hasNaming`, it is in the function mode `config`. Without `reportsConflicts`, it answers as Nacos 2.2 on Derby. */
export async function startNacosStandIn({ hasLogin = true, hasNaming = true, reportsConflicts = true } = {}) {
  const port = await freeNacosPort()
  /** By HTTP/2 session: its two-way stream, its instances by service, and the keys that it has subscribed to. */
  const clients = new Map()
  const edits = new Map()
  const configs = new Map()
  const cache = new Map()
  const tokens = new Map()
  const counts = {}
  let validPassword = PASSWORD
  /** The clients of a member that has crashed. */
  const outdated = new Set()
  let beforePublish = () => {}

  const push = ({ stream }, type, body = {}) => stream.writable && stream.write(encodeMessage({ type, body }))
  const later = (key, value, type, body) =>
    setTimeout(() => {
      cache.set(key, value())
      for (const client of clients.values()) if (client.keys.has(key)) push(client, type, body)
    }, CACHE_DELAY_MS)

  function serviceChanged(key) {
    const hosts = () =>
      [...outdated, ...clients.values()]
        .flatMap(({ instances }) => instances.get(key) ?? [])
        .map((host) => {
          const edit = edits.get(`${key} ${host.ip}:${host.port}`)
          return { ...host, ...edit, metadata: { ...host.metadata, ...edit?.metadata } }
        })
        .filter(({ enabled }) => enabled)
    later(key, hosts, 'NotifySubscriberRequest', { serviceInfo: { name: key.split('/').slice(2).join('/') } })
  }

  function register(client, body, instances) {
    const lengthOf = ({ metadata }) => Object.entries(metadata).flat().join('').length
    if (/[\s\u4e00-\u9fa5]|@@/.test(body.serviceName)) return failure(400, "Param 'serviceName' is illegal")
    if (instances.some((instance) => lengthOf(instance) > METADATA_LENGTH_MAX))
      return failure(
        400,
        "Param check invalid:Param 'Metadata' is illegal, the param length should not exceed 1024.",
      )
    client.instances.set(serviceKey(body), instances)
    serviceChanged(serviceKey(body))
  }

  function changeConfig(body, content) {
    const key = configKey(body)
    configs.set(key, content)
    later(key, () => configs.get(key), 'ConfigChangeNotifyRequest', {
      dataId: body.dataId,
      group: body.group,
    })
  }

  const subscribe = ({ keys }, key, isWanted) => void (isWanted ? keys.add(key) : keys.delete(key))
  const handlers = {
    InstanceRequest: (client, body) =>
      register(client, body, body.type === 'registerInstance' ? [body.instance] : []),
    BatchInstanceRequest: (client, body) => register(client, body, body.instances),
    SubscribeServiceRequest: (client, body) => subscribe(client, serviceKey(body), body.subscribe),
    ServiceQueryRequest: (_, body) => ({ serviceInfo: { hosts: cache.get(serviceKey(body)) ?? [] } }),
    ServiceListRequest(_, body) {
      const prefix = serviceKey(body)
      const keys = [...cache.keys()].filter((key) => key.startsWith(prefix))
      return { serviceNames: keys.map((key) => key.slice(prefix.length)).slice(0, body.pageSize) }
    },
    ConfigBatchListenRequest: (client, body) =>
      subscribe(client, configKey(body.configListenContexts[0]), body.listen),
    ConfigQueryRequest(_, body) {
      const content = cache.get(configKey(body))
      return content === undefined ? failure(300, 'config data not exist') : { content }
    },
    ConfigPublishRequest(_, body) {
      if (!/^[\w.:-]+$/.test(body.dataId)) return failure(400, "Param 'dataId' is illegal")
      if (beforePublish(body) === 'drop') return
      const before = configs.get(configKey(body))
      if (before !== undefined && body.casMd5 !== md5Of(before))
        return reportsConflicts ? failure(500, 'Cas publish fail, server md5 may have changed.') : {}
      changeConfig(body, body.content)
    },
    ConfigRemoveRequest: (_, body) => changeConfig(body, undefined),
  }

  function handle(client, { type, body }, bytes) {
    if (client === undefined) return failure(301, 'Connection is unregistered.')
    client.expiry.refresh()
    if (type === 'HealthCheckRequest') return {}
    if (!hasNaming && !type.startsWith('Config')) return failure(302, 'RequestHandler Not Found')
    const user = hasLogin ? [...tokens].find(([token]) => bytes.includes(token))?.[1] : 'admin'
    if (user === undefined) return failure(403, 'Code: 403, Message: token invalid!.')
    if (ACCOUNTS[user].test(type)) return failure(403, 'Code: 403, Message: authorization failed!.')
    return handlers[type](client, body)
  }

  const count = (type) => (counts[type] = (counts[type] ?? 0) + 1)
  const grpc = grpcServer({
    answer(session, message, bytes) {
      count(message.type)
      const body = { resultCode: 200, ...handle(clients.get(session), message, bytes) }
      return encodeMessage({ type: message.type.replace('Request', 'Response'), body })
    },
    received(session, { type }, stream) {
      count(type)
      if (type !== 'ConnectionSetupRequest') return
      const expiry = setTimeout(() => session.destroy(), SILENCE_MS_MAX).unref()
      const client = { stream, expiry, instances: new Map(), keys: new Set() }
      clients.set(session, client)
      stream.on('close', () => {
        clearTimeout(expiry)
        clients.delete(session)
        for (const key of client.instances.keys()) serviceChanged(key)
      })
    },
  })

  const routes = {
    'POST /nacos/v1/auth/users/login'({ username, password }) {
      count('login')
      if (!Object.hasOwn(ACCOUNTS, username)) return [500, `caused: User ${username} not found;`]
      if (password !== validPassword) return [403, 'user not found!']
      const accessToken = randomUUID()
      tokens.set(accessToken, username)
      return [200, JSON.stringify({ accessToken })]
    },
    'GET /nacos/v1/console/server/state': () => [200, '{"version":"2.5.1"}'],
    'PUT /nacos/v1/ns/instance'({ namespaceId: namespace, ip, port, weight, enabled, metadata, ...fields }) {
      const key = serviceKey({ namespace, ...fields })
      const edit = { weight: Number(weight), enabled: enabled === 'true', metadata: JSON.parse(metadata) }
      edits.set(`${key} ${ip}:${port}`, edit)
      serviceChanged(key)
      return [200, 'ok']
    },
  }
  const http = createHttpServer(async (request, response) => {
    const route = routes[`${request.method} ${request.url.split('?')[0]}`]
    const [status, body] = route?.(Object.fromEntries(new URLSearchParams(await text(request)))) ?? [404, '']
    response.writeHead(status).end(body)
  })

  const sockets = new Set()
  for (const server of [grpc, http])
    server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
  const start = () =>
    Promise.all([
      once(http.listen(port, '127.0.0.1'), 'listening'),
      once(grpc.listen(port + 1_000, '127.0.0.1'), 'listening'),
    ])
  async function kill() {
    const closed = [grpc, http].map((server) => new Promise((resolve) => server.close(resolve)))
    for (const socket of sockets) socket.destroy()
    await Promise.all(closed)
  }

  await start()
  const urlOf = (user) => `nacos://${user}:${encodeURIComponent(PASSWORD)}@127.0.0.1:${port}`
  return {
    url: hasLogin ? urlOf('admin') : `nacos://127.0.0.1:${port}`,
    consumerUrl: urlOf('consumer'),
    /** The messages that it has received, by type. */
    counts,
    subscriptions: () => [...clients.values()].reduce((sum, { keys }) => sum + keys.size, 0),
    expireTokens: () => tokens.clear(),
    changePassword() {
      validPassword = randomUUID()
      tokens.clear()
    },
    pushToAll(type) {
      for (const client of clients.values()) push(client, type, { requestId: '1' })
    },
    /** Runs `edit` just before the next write of the entry. It returns another writer's content, or undefined to drop the write. */
    interfere(dataId, edit) {
      beforePublish = (body) => {
        if (body.dataId !== dataId) return
        beforePublish = () => {}
        const content = edit(configs.get(configKey(body)))
        return content === undefined ? 'drop' : changeConfig(body, content)
      }
    },
    /** Keeps the present instances listed, as the other members do after a crash. Returns a function that expires them. */
    keepCopies() {
      for (const { instances } of clients.values()) outdated.add({ instances: new Map(instances) })
      return () => {
        const keys = [...outdated].flatMap(({ instances }) => [...instances.keys()])
        outdated.clear()
        for (const key of keys) serviceChanged(key)
      }
    },
    clustersOf: (serviceName) =>
      cache
        .get(serviceKey({ namespace: 'public', groupName: 'DEFAULT_GROUP', serviceName }))
        .map(({ clusterName }) => clusterName),
    /** Loses the instances of a service, although their connections last. */
    erase(serviceName) {
      const key = serviceKey({ namespace: 'public', groupName: 'DEFAULT_GROUP', serviceName })
      for (const { instances } of clients.values()) instances.delete(key)
      cache.delete(key)
    },
    start,
    kill,
    stop: kill,
  }
}
