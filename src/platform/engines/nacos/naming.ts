// The requests of Nacos's naming service. All concern the namespace and the group of the session's URL.
import { abortable, propertyOf } from '../../base/index.ts'
import type { Address } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineError } from '../errors.ts'
import type { NacosMessage } from './payload.ts'
import { ERROR_CODE, lacksPermission, messageOf, type NacosRequest, type NacosSession } from './session.ts'

/** Java's `Integer.MAX_VALUE`. The server pages through an unordered set, so only a single page is complete. */
const ALL = 2 ** 31 - 1
/** A write whose timeout costs the connection may wait behind a large list, in ms. */
const WRITE_TIMEOUT_MS = 10_000

/** An instance in the terms of Nacos. */
export interface NacosInstance extends Address {
  /** By default 1. */
  readonly weight: number
  readonly metadata: Readonly<Record<string, string>>
  /** By default the server generates one. */
  readonly instanceId?: string
}

/** An instance with the changes that an operator has made in the console. */
export interface ListedInstance extends NacosInstance {
  readonly isHealthy: boolean
}

/**
 * Fails unless the server accepts the login, or needs none. The account need not have any permission. Returns false if the
 * server has no naming service, as in the function mode `config`. Such a server checks the login only at a later request.
 */
export async function checkNaming(session: NacosSession, options: EngineCallOptions): Promise<boolean> {
  const isMissing = ({ body }: NacosMessage): boolean => body['errorCode'] === ERROR_CODE.noHandler
  const isExpected = (reply: NacosMessage): boolean => lacksPermission(reply) || isMissing(reply)
  return !isMissing(await session.request({ ...serviceListRequest(session, 1), isExpected }, options))
}

/** Returns the names of all services. One that has lost its last instance stays for about a minute. */
export async function serviceNames(session: NacosSession, options: EngineCallOptions): Promise<string[]> {
  const { body } = await session.request(serviceListRequest(session, ALL), { ...options, isLarge: true })
  return listIn(body, 'serviceNames').filter((name) => typeof name === 'string')
}

function serviceListRequest(session: NacosSession, pageSize: number): NacosRequest {
  const body = { ...located(session, ''), pageNo: 1, pageSize }
  return { type: 'ServiceListRequest', what: 'the list of services', body }
}

/** Returns the enabled instances from the server's cache, which follows a change after about half a second. */
export async function queryInstances(
  session: NacosSession,
  service: string,
  options: EngineCallOptions,
): Promise<ListedInstance[]> {
  const body = { ...located(session, service), cluster: '', healthyOnly: false, udpPort: 0 }
  const request = { type: 'ServiceQueryRequest', what: `a query of the service ${service}`, body }
  const reply = await session.request(request, { ...options, isLarge: true })
  return listIn(reply.body['serviceInfo'], 'hosts')
    .filter((host) => propertyOf(host, 'enabled') !== false)
    .map(listedInstanceOf)
}

/** Calls the listener after each change of the service, for as long as the session lasts. */
export function watchService(
  session: NacosSession,
  service: string,
  listener: () => void,
  signal: AbortSignal,
): Promise<void> {
  const subscribe = (isWanted: boolean): Promise<unknown> => {
    const body = { ...located(session, service), clusters: '', subscribe: isWanted }
    const what = `a subscription to the service ${service}`
    return session.request({ type: 'SubscribeServiceRequest', what, body }, { isLarge: true })
  }
  return abortable(
    session.subscriptions.add({ key: serviceKeyOf({ name: service }), subscribe }, listener),
    signal,
  )
}

/** The key of the subscription for a `ServiceInfo`, whose name may begin with its group. */
export function serviceKeyOf(serviceInfo: unknown): string {
  return `service ${String(propertyOf(serviceInfo, 'name')).replace(/^.*@@/, '')}`
}

/**
 * Replaces all instances of a service that this session has registered. It takes no signal: a caller that gave up could
 * not know whether its next write arrives after this one.
 */
export async function registerInstances(
  session: NacosSession,
  service: string,
  [first, ...others]: readonly [NacosInstance, ...NacosInstance[]],
): Promise<void> {
  // Batches need Nacos 2.1.1.
  if (others.length === 0)
    return await write(session, service, 'InstanceRequest', {
      type: 'registerInstance',
      instance: encoded(session, first),
    })
  const instances = [first, ...others].map((instance) => encoded(session, instance))
  await write(session, service, 'BatchInstanceRequest', { type: 'batchRegisterInstance', instances })
}

/** Nacos removes all instances of the service that this session has registered, and r-nacos only the one at `address`. */
export function deregisterInstance(session: NacosSession, service: string, address: Address): Promise<void> {
  const instance = encoded(session, { ...address, weight: 1, metadata: {} })
  return write(session, service, 'InstanceRequest', { type: 'deregisterInstance', instance })
}

async function write(session: NacosSession, service: string, type: string, fields: object): Promise<void> {
  const what = `a change of the service ${service}`
  const request: NacosRequest = {
    type,
    what,
    body: { ...located(session, service), ...fields },
    closesOnTimeout: true,
    isExpected: (reply) =>
      reply.body['errorCode'] === ERROR_CODE.invalid && /'Metadata'/.test(messageOf(reply)),
  }
  const reply = await session.request(request, { timeoutMs: WRITE_TIMEOUT_MS })
  if (!request.isExpected?.(reply)) return

  const remedy = 'Shorten the metadata, or raise nacos.naming.service.metadata.length on the servers'
  throw engineError('ENGINE_REFUSED', `${session.url.shown} refuses ${what}: ${messageOf(reply)} ${remedy}`)
}

function located({ url }: NacosSession, serviceName: string): object {
  return { namespace: url.namespace, groupName: url.group, serviceName }
}

function encoded({ url }: NacosSession, { host, port, weight, metadata, instanceId }: NacosInstance): object {
  const state = { healthy: true, enabled: true, ephemeral: true }
  return { ip: host, port, weight, metadata, instanceId, clusterName: url.cluster, ...state }
}

/** An invalid address is kept, so that the registry counts and reports the instance. */
function listedInstanceOf(host: unknown): ListedInstance {
  const { ip, port, weight, healthy, metadata, instanceId } = Object(host)
  const texts = Object.entries(Object(metadata)).filter(([, value]) => typeof value === 'string')
  return {
    host: typeof ip === 'string' ? ip : '',
    port: typeof port === 'number' ? port : 0,
    weight: typeof weight === 'number' ? Math.max(0, weight) : 1,
    isHealthy: healthy !== false,
    metadata: Object.fromEntries(texts) as Record<string, string>,
    ...(typeof instanceId === 'string' && { instanceId }),
  }
}

/** Java leaves out a list that is null. */
function listIn(parent: unknown, name: string): readonly unknown[] {
  const list = propertyOf(parent, name)
  return Array.isArray(list) ? list : []
}
