import { FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { Instance } from '../../registry/index.ts'
import type { LinkPeer, LinkReply, LinkRequest } from '../../rpc/client/index.ts'
import type { Metadata } from '../../rpc/core/index.ts'
import type { HessianValue } from '../hessian/value.ts'
import { withDubboTag } from '../tags.ts'
import { TOKEN, TOKEN_METADATA, withoutToken } from '../token.ts'
import { exceptionFrom, fromJava } from '../types/from-java.ts'
import type { JavaTypes } from '../types/java-types.ts'
import { toDubboVersion } from '../versions.ts'

/** A method on one provider, in Dubbo's terms. */
export interface Target {
  /** `interface.method`, for messages. */
  readonly name: string
  /** The interface, with the provider's context path if it has one. */
  readonly path: string
  /** The Java name, which overloads share. */
  readonly method: string
  /** The path of a Triple request. */
  readonly url: string
  readonly group: string | undefined
  readonly version: string | undefined
  readonly token: string | undefined
  /** The provider's limit on the body of a dubbo:// request, in bytes. 0 if it has none, or it is unknown. */
  readonly payloadBytesMax: number
  /** True if `interfaces` has its signature. */
  readonly isDeclared: boolean
}

/** Advice for the failures that Dubbo reports without their reason. */
export const SERIALIZATION_ADVICE =
  "check the types in interfaces and classes, and Dubbo's serialization allow list; the provider's log has the reason"

/** The targets of one connection. */
export class Targets {
  readonly #peer: LinkPeer
  readonly #types: JavaTypes
  readonly #known = new WeakMap<
    object,
    { readonly key: string; readonly instance: Instance | undefined; readonly target: Target }
  >()

  constructor(peer: LinkPeer, types: JavaTypes) {
    this.#peer = peer
    this.#types = types
  }

  of(names: LinkRequest['method']): Target {
    const known = this.#known.get(names)
    const { service, group, version } = names
    const key = known?.key ?? JSON.stringify([service, group, version])
    const instance = this.#peer.listed.get(key)
    // The registry may announce a restarted provider, with its new token, after the connection was made.
    if (known !== undefined && known.instance === instance) return known.target
    const listed = instance?.metadata
    const signature = this.#types.signature(service, names.method)
    const [path, method] = [listed?.['path'] ?? service, signature?.name ?? names.method]
    const target = {
      name: `${service}.${names.method}`,
      path,
      method,
      url: encodeURI(`/${path}/${method}`),
      // fenbu's group `default` stands for no group, unless the provider really has that name.
      group: group === 'default' ? listed?.['group'] : group,
      version: toDubboVersion(version),
      token: listed?.[TOKEN_METADATA],
      payloadBytesMax: Number(listed?.['payload'] ?? 0),
      isDeclared: signature !== undefined,
    }
    this.#known.set(names, { key, instance, target })
    return target
  }
}

/** The metadata of a call, with Dubbo's own attachments for its lane and the provider's token. */
export function attachmentsFor({ token }: Target, metadata: Metadata): Metadata {
  const tagged = withDubboTag(metadata)
  return token === undefined ? tagged : { ...tagged, [TOKEN]: token }
}

/** Decodes the answer of a method that has run, and reports it. */
export function deliver(
  { name, token }: Target,
  types: JavaTypes,
  reply: LinkReply,
  decode: () => { readonly isException: boolean; readonly value: HessianValue },
): void {
  let result: unknown
  try {
    const { isException, value } = decode()
    result = isException
      ? exceptionFrom(value, types, (message) => withoutToken(message, token))
      : fromJava(value, 'result', types)
    if (isException) {
      reply.failed(result as FenbuError)
      return
    }
  } catch (error) {
    if (!isFenbuError(error)) throw error
    reply.failed(new FenbuError(error.code, 'executed', `${name}: ${error.message}`))
    return
  }
  reply.answered(result)
}
