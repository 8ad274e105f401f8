import type { Socket } from 'node:net'
import type { Service, SocketService } from './service.ts'

/** Most bytes that are read to identify a protocol. */
const RECOGNISE_BYTES_MAX = 64

export interface Recognition {
  found(service: Service | SocketService, firstBytes: Uint8Array | undefined): void
  /** No service speaks this protocol, or a `recognises` threw. */
  unknown(error?: unknown): void
}

/**
 * Protocol detection: reads the first bytes of a connection until one service recognises them, or none can. With a
 * single service it reads nothing.
 */
export function recogniseService(
  socket: Socket,
  services: readonly (Service | SocketService)[],
  answer: Recognition,
): void {
  const only = services[0]
  if (services.length === 1 && only) {
    answer.found(only, undefined)
    return
  }
  let first: Uint8Array = new Uint8Array(0)
  const onData = (chunk: Uint8Array): void => {
    first = Buffer.concat([first, chunk])
    const answers = ask(services, first, answer)
    const service = services[answers.indexOf(true)]
    if (service === undefined && answers.includes(undefined) && first.length <= RECOGNISE_BYTES_MAX) return
    socket.off('data', onData)
    if (service) answer.found(service, first)
    else answer.unknown()
  }
  socket.on('data', onData)
}

function ask(
  services: readonly (Service | SocketService)[],
  first: Uint8Array,
  answer: Recognition,
): (boolean | undefined)[] {
  try {
    return services.map((service) => service.recognises?.(first))
  } catch (error) {
    answer.unknown(error)
    return []
  }
}
