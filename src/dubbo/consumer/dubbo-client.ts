import { checkKnownOptions } from '../../platform/base/index.ts'
import {
  createForeignClient,
  FOREIGN_CLIENT_OPTIONS,
  type ForeignClientOptions,
  type Link,
  type LinkEvents,
  type LinkPeer,
  type RpcClient,
} from '../../rpc/client/index.ts'
import { dubboError } from '../errors.ts'
import { laneOf } from '../tags.ts'
import { type JavaTypeOptions, JavaTypes } from '../types/java-types.ts'
import { toJava } from '../types/to-java.ts'
import { versionOption } from '../versions.ts'
import { encodeTriple } from '../wire/triple.ts'
import { ClassicLink } from './classic-link.ts'
import { TripleLink } from './triple-link.ts'

/** Options of `createDubboClient`. `registry` comes from `openDubboRegistry`. */
export interface DubboClientOptions extends ForeignClientOptions, JavaTypeOptions {}

/**
 * Creates a client of Dubbo providers, with the proxies, governance and telemetry of `createRpcClient`. A service is
 * named by its Java interface. `version` is a Dubbo version: it matches exactly, `*` matches all, and without it only
 * providers without a version are called.
 */
export function createDubboClient(options: DubboClientOptions): RpcClient {
  const where = 'createDubboClient'
  checkKnownOptions(where, options, [...FOREIGN_CLIENT_OPTIONS, 'interfaces', 'classes'])
  const { interfaces: _interfaces, classes: _classes, ...clientOptions } = options
  const types = new JavaTypes(where, options)
  return createForeignClient(
    {
      encode: (service, method, args) => encodeArguments(types, service, method, args),
      serviceOptions: (given) => ({ ...given, version: versionOption('service', given.version) }),
      laneOf,
      connect: (peer, events, maxFrameBytes) => openLink(peer, events, maxFrameBytes, types),
    },
    clientOptions,
  )
}

/** Connects in the protocol of the instances at that address. A port that has both gets dubbo://. */
export function openLink(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number, types: JavaTypes): Link {
  const isClassic = [...peer.listed.values()].some(({ metadata }) => metadata['protocol'] === 'dubbo')
  return new (isClassic ? ClassicLink : TripleLink)(peer, events, maxFrameBytes, types)
}

export function encodeArguments(
  types: JavaTypes,
  service: string,
  method: string,
  args: readonly unknown[],
): Uint8Array {
  const signature = types.signature(service, method)
  const name = `${service}.${method}`
  if (signature !== undefined && signature.parameters.length !== args.length)
    throw dubboError(
      'DUBBO_TYPE_UNMAPPABLE',
      `${name} got ${args.length} arguments, but its signature has ${signature.parameters.length}`,
    )
  const values = args.map((arg, at) => toJava(arg, signature?.parameters[at], `${name}: args[${at}]`, types))
  return encodeTriple({ values, types: signature?.erased ?? [] })
}
