import { FenbuError, isFenbuError } from '../../base/index.ts'
import type { LinkPeer, LinkReply, LinkRequest } from '../../rpc/client/index.ts'
import type { HessianValue } from '../hessian/value.ts'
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
  readonly #known = new WeakMap<object, Target>()

  constructor(peer: LinkPeer, types: JavaTypes) {
    this.#peer = peer
    this.#types = types
  }

  of(names: LinkRequest['method']): Target {
    const known = this.#known.get(names)
    if (known !== undefined) return known
    const { service, group } = names
    const listed = this.#peer.listed.get(JSON.stringify([service, group]))?.metadata
    const signature = this.#types.signature(service, names.method)
    const [path, method] = [listed?.['path'] ?? service, signature?.name ?? names.method]
    const target = {
      name: `${service}.${names.method}`,
      path,
      method,
      url: encodeURI(`/${path}/${method}`),
      // fenbu's group `default` stands for no group, unless the provider really has that name.
      group: group === 'default' ? listed?.['group'] : group,
      version: toDubboVersion(names.version),
      isDeclared: signature !== undefined,
    }
    this.#known.set(names, target)
    return target
  }
}

/** Decodes the answer of a method that has run, and reports it. */
export function deliver(
  { name }: Target,
  types: JavaTypes,
  reply: LinkReply,
  decode: () => { readonly isException: boolean; readonly value: HessianValue },
): void {
  let result: unknown
  try {
    const { isException, value } = decode()
    result = isException ? exceptionFrom(value, types) : fromJava(value, 'result', types)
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
