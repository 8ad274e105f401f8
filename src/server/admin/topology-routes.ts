// Exchanges, queues and bindings.
import type { Exchange, Queue } from '../broker/core/index.ts'
import { type Call, CREATED, found, type ManagementResponse, NO_CONTENT, ok, type Route } from './call.ts'
import { readExchange, readQueue } from './entries.ts'
import { flag, shortText, table } from './json.ts'
import { list } from './listing.ts'
import { withChannel } from './local-channel.ts'
import {
  bindingRecord,
  bindingsOf,
  bindingsTo,
  channelsOf,
  consumerRecords,
  exchangeRecord,
  exchangesOf,
  type HostBinding,
  propertiesKey,
  queueRecord,
  queuesOf,
} from './records.ts'

const BINDINGS = 'bindings/:vhost/e/:source/:kind/:name'

export const TOPOLOGY_ROUTES: readonly Route[] = [
  ...['', '/:vhost'].flatMap((host): Route[] => [
    [`GET exchanges${host}`, (call) => list(call, exchangesOf(call.hosts()), exchangeRecord)],
    [`GET queues${host}`, listQueues],
    [
      `GET bindings${host}`,
      (call) => list(call, bindingsOf(call.hosts()), bindingRecord, ({ vhost }) => ({ vhost })),
    ],
  ]),
  [
    'GET exchanges/:vhost/:name',
    (call) => ok(exchangeRecord({ vhost: call.path.vhost!, exchange: exchangeOf(call) })),
  ],
  ['PUT exchanges/:vhost/:name', putExchange],
  ['DELETE exchanges/:vhost/:name', deleteExchange],
  ['GET exchanges/:vhost/:name/bindings/source', bindingsFrom],
  [
    'GET exchanges/:vhost/:name/bindings/destination',
    (call) => list(call, bindingsTo(call.path.vhost!, exchangeOf(call)), bindingRecord),
  ],
  ['GET queues/:vhost/:name', getQueue],
  ['PUT queues/:vhost/:name', putQueue],
  ['DELETE queues/:vhost/:name', deleteQueue],
  [
    'GET queues/:vhost/:name/bindings',
    (call) => list(call, bindingsTo(call.path.vhost!, queueOf(call)), bindingRecord),
  ],
  [`GET ${BINDINGS}`, (call) => list(call, bindingsBetween(call), bindingRecord)],
  [`POST ${BINDINGS}`, bind],
  [`GET ${BINDINGS}/:key`, (call) => ok(bindingRecord(bindingOf(call)))],
  [`DELETE ${BINDINGS}/:key`, unbind],
]

export function queueOf(call: Call): Queue {
  return found(call.host().queues.get(call.path.name!))
}

/** In a path, `amq.default` stands for the default exchange. */
export function exchangeOf(call: Call, name: string = call.path.name!): Exchange {
  return found(call.host().exchanges.get(name === 'amq.default' ? '' : name))
}

function putExchange(call: Call): Promise<ManagementResponse> {
  const { name, type, isDurable, isAutoDelete, isInternal, args } = readExchange(call.fields())
  const isPresent = call.host().exchanges.has(name)
  const flags = { durable: isDurable, autoDelete: isAutoDelete, internal: isInternal }
  return withChannel(call, async (channel) => {
    await channel.call('exchange.declare', { exchange: name, type, ...flags, arguments: args })
    return isPresent ? NO_CONTENT : CREATED
  })
}

function deleteExchange(call: Call): Promise<ManagementResponse> {
  const fields = { exchange: exchangeOf(call).name, ifUnused: flag(call.query, 'if-unused', false) }
  return withChannel(call, (channel) => channel.call('exchange.delete', fields).then(() => NO_CONTENT))
}

function bindingsFrom(call: Call): Promise<ManagementResponse> {
  const { name } = exchangeOf(call)
  return list(
    call,
    bindingsOf([call.host()]).filter(({ source }) => source === name),
    bindingRecord,
  )
}

function listQueues(call: Call): Promise<ManagementResponse> {
  return list(
    call,
    queuesOf(call.hosts()),
    (queue) => queueRecord(call.server, queue),
    ({ virtualHost, name }) => ({ vhost: virtualHost, name }),
  )
}

function getQueue(call: Call): ManagementResponse {
  const queue = queueOf(call)
  return ok({
    ...queueRecord(call.server, queue),
    consumer_details: consumerRecords(channelsOf(call.connections()), queue),
  })
}

function putQueue(call: Call): Promise<ManagementResponse> {
  const { name, isDurable, isAutoDelete, args } = readQueue(call.fields())
  const isPresent = call.host().queues.has(name)
  return withChannel(call, async (channel) => {
    await channel.call('queue.declare', {
      queue: name,
      durable: isDurable,
      autoDelete: isAutoDelete,
      arguments: args,
    })
    return isPresent ? NO_CONTENT : CREATED
  })
}

function deleteQueue(call: Call): Promise<ManagementResponse> {
  const fields = {
    queue: queueOf(call).name,
    ifUnused: flag(call.query, 'if-unused', false),
    ifEmpty: flag(call.query, 'if-empty', false),
  }
  return withChannel(call, (channel) => channel.call('queue.delete', fields).then(() => NO_CONTENT))
}

function endsOf(call: Call): { source: string; destination: Queue | Exchange } {
  const { source, kind } = call.path
  const destination = kind === 'q' ? queueOf(call) : found(kind === 'e' && exchangeOf(call))
  return { source: exchangeOf(call, source).name, destination }
}

function bindingsBetween(call: Call): HostBinding[] {
  const { source, destination } = endsOf(call)
  return bindingsTo(call.path.vhost!, destination).filter((binding) => binding.source === source)
}

/** Clients send the properties key either as it is listed or encoded once more. */
function bindingOf(call: Call): HostBinding {
  const bindings = bindingsBetween(call)
  return found(
    bindings.find((one) => propertiesKey(one) === call.path.key) ??
      bindings.find((one) => decodeURIComponent(propertiesKey(one)) === call.path.key),
  )
}

async function bind(call: Call): Promise<ManagementResponse> {
  const fields = call.fields()
  const binding = { routingKey: shortText(fields, 'routing_key', ''), args: table(fields, 'arguments') }
  await changeBinding(call, 'bind', binding)
  const location = [call.path.name!, propertiesKey(binding)].map(encodeURIComponent).join('/')
  return { ...CREATED, location }
}

function unbind(call: Call): Promise<ManagementResponse> {
  return changeBinding(call, 'unbind', bindingOf(call)).then(() => NO_CONTENT)
}

function changeBinding(
  call: Call,
  verb: 'bind' | 'unbind',
  { routingKey, args }: Pick<HostBinding, 'routingKey' | 'args'>,
): Promise<unknown> {
  const { source, destination } = endsOf(call)
  const rest = { routingKey, arguments: args }
  return withChannel(call, (channel) =>
    call.path.kind === 'q'
      ? channel.call(`queue.${verb}`, { exchange: source, queue: destination.name, ...rest })
      : channel.call(`exchange.${verb}`, { source, destination: destination.name, ...rest }),
  )
}
