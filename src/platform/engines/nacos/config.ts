// The requests of Nacos's configuration service, in the namespace of the session's URL.
import { createHash } from 'node:crypto'
import { abortable, sleep } from '../../base/index.ts'
import { nodeTimers } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineError } from '../errors.ts'
import { CALL_TIMEOUT_MS } from './connection.ts'
import type { NacosMessage } from './payload.ts'
import { ERROR_CODE, isSuccess, messageOf, type NacosSession } from './session.ts'

/** The codes of a `ConfigQueryResponse`. In other replies they mean something else. */
const NOT_FOUND = 300
const BEING_WRITTEN = 400
/** No entry has this MD5, so a compare-and-set with it can only create one. */
const NO_MD5 = '0'
/** Interval at which an entry that is being written is read again, in ms. */
const POLL_MS = 50

/** The address of a configuration entry. */
export interface ConfigId {
  readonly dataId: string
  readonly group: string
}

export interface ConfigChange {
  /** The content that it replaces; undefined if the entry must not exist. */
  readonly before: string | undefined
  readonly content: string
  /** Selects the editor in the console. */
  readonly type: 'json' | 'text'
}

/** Returns the content of an entry from the server's cache; undefined if there is none. */
export async function readConfig(
  session: NacosSession,
  id: ConfigId,
  options: EngineCallOptions,
): Promise<string | undefined> {
  const endMs = performance.now() + (options.timeoutMs ?? CALL_TIMEOUT_MS)
  const hasCode = ({ type, body }: NacosMessage, code: number): boolean =>
    type === 'ConfigQueryResponse' && body['errorCode'] === code
  const isBeingWritten = (reply: NacosMessage): boolean =>
    hasCode(reply, BEING_WRITTEN) && /being modified/.test(messageOf(reply))

  const request = {
    type: 'ConfigQueryRequest',
    what: `a read of ${describe(id)}`,
    body: located(session, id),
    isExpected: (reply: NacosMessage) =>
      hasCode(reply, NOT_FOUND) || (isBeingWritten(reply) && performance.now() < endMs),
  }
  for (;;) {
    const reply = await session.request(request, { ...options, isLarge: true })
    const { content } = reply.body
    if (!isBeingWritten(reply)) return isSuccess(reply) && typeof content === 'string' ? content : undefined
    await sleep(nodeTimers, POLL_MS, options.signal)
  }
}

/**
 * Writes an entry by compare-and-set, and returns true if a read then shows `content`. False means that another writer has
 * come first, or has already replaced it. The server updates its cache after its reply, so this waits until a read no longer
 * returns `before`. If an accepted write does not appear within the timeout, it fails with `ENGINE_UNREACHABLE`.
 */
export async function replaceConfig(
  session: NacosSession,
  id: ConfigId,
  { before, content, type }: ConfigChange,
  options: EngineCallOptions,
): Promise<boolean> {
  const casMd5 = before === undefined ? NO_MD5 : md5Of(before)
  const request = {
    type: 'ConfigPublishRequest',
    what: `a write of ${describe(id)}`,
    body: { ...located(session, id), content, casMd5, additionMap: { type } },
    // Of two clients that create an entry at once, one gets the error of the database.
    isExpected: (reply: NacosMessage) =>
      reply.body['errorCode'] === ERROR_CODE.server &&
      /cas publish fail|duplicate/i.test(String(reply.body['message'])),
  }
  const isAccepted = isSuccess(await session.request(request, options))

  const endMs = performance.now() + (options.timeoutMs ?? CALL_TIMEOUT_MS)
  let after = await readConfig(session, id, options)
  while (after === before && after !== content && performance.now() < endMs) {
    await sleep(nodeTimers, POLL_MS, options.signal)
    after = await readConfig(session, id, options)
  }

  if (isAccepted && after === before && after !== content)
    throw engineError(
      'ENGINE_UNREACHABLE',
      `${session.url.shown} has accepted ${request.what}, but still returns the earlier content`,
      { outcome: 'unknown' },
    )

  // The reply alone proves nothing. With its embedded database, Nacos 2.0 to 2.2 reports success although the MD5 did not
  // match, and 2.5.1 can report it to both of two clients that create an entry at once.
  return isAccepted && after === content
}

/** Succeeds also if the entry does not exist. */
export async function removeConfig(
  session: NacosSession,
  id: ConfigId,
  options: EngineCallOptions,
): Promise<void> {
  const what = `the removal of ${describe(id)}`
  await session.request({ type: 'ConfigRemoveRequest', what, body: located(session, id) }, options)
}

/** Calls the listener after each change of the entry, for as long as the session lasts. */
export function watchConfig(
  session: NacosSession,
  id: ConfigId,
  listener: () => void,
  signal: AbortSignal,
): Promise<void> {
  const subscribe = (listen: boolean): Promise<unknown> => {
    // The caller reads the entry next, so the server need not compare an MD5.
    const body = { listen, configListenContexts: [{ ...located(session, id), md5: '' }] }
    return session.request({ type: 'ConfigBatchListenRequest', what: `a watch of ${describe(id)}`, body }, {})
  }
  return abortable(session.subscriptions.add({ key: configKeyOf(id), subscribe }, listener), signal)
}

/** The key of the subscription for an entry, or for a notification of its change. */
export function configKeyOf({ dataId, group }: Partial<Record<keyof ConfigId, unknown>>): string {
  return `config ${group} ${dataId}`
}

/** Nacos 2 stores the namespace `public` under an empty name, and Nacos 3 accepts that too. */
function located({ url }: NacosSession, { dataId, group }: ConfigId): NacosMessage['body'] {
  return { dataId, group, tenant: url.namespace === 'public' ? '' : url.namespace }
}

function describe({ dataId, group }: ConfigId): string {
  return `the configuration ${dataId} in the group ${group}`
}

function md5Of(content: string): string {
  return createHash('md5').update(content).digest('hex')
}
