import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'

const NAME = /^lock\.[0-9a-f-]{36}\.alive$/

/**
 * A Unix socket in a locked directory that shows whether the owner is alive. The kernel accepts connections on it until
 * the owner's last thread has ended, even if the owner is frozen, and refuses them afterwards. That works across
 * containers. No data is sent.
 */
export class LivenessSocket {
  /** File name of the socket. Empty if the system or the disk does not support Unix sockets. */
  readonly name: string
  readonly #server: Server | undefined
  readonly #folder: number | undefined

  private constructor(name: string, server?: Server, folder?: number) {
    this.name = name
    this.#server = server
    this.#folder = folder
  }

  /** Creates the socket. If that fails, contenders use the owner's heartbeat, which is slower but as safe. */
  static async hold(folder: string): Promise<LivenessSocket> {
    if (process.platform !== 'linux') return new LivenessSocket('')
    const name = `lock.${randomUUID()}.alive`
    const descriptor = openSync(folder, 'r')
    const server = createServer((socket) => socket.destroy())
    try {
      // `exclusive`: a worker of node:cluster would ask its primary, which has other descriptors.
      server.listen({ path: shortPath(descriptor, name), exclusive: true })
      await once(server, 'listening')
    } catch {
      closeSync(descriptor)
      return new LivenessSocket('')
    }
    server.unref()
    return new LivenessSocket(name, server, descriptor)
  }

  /** Closes the socket. Call it only after the last write to the directory. */
  async close(): Promise<void> {
    const ended = this.#server && once(this.#server, 'close')
    this.#server?.close()
    await ended
    if (this.#folder !== undefined) closeSync(this.#folder)
  }
}

/**
 * Probes a liveness socket. Returns `unknown` if the name is invalid or the file is gone. The result is valid only for
 * owners under this kernel that use the same file system (`st_dev`).
 */
export async function probeLiveness(folder: string, name: string): Promise<'alive' | 'dead' | 'unknown'> {
  if (!NAME.test(name)) return 'unknown'
  const descriptor = openSync(folder, 'r')
  const socket = connect(shortPath(descriptor, name))
  try {
    await once(socket, 'connect')
    return 'alive'
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED' ? 'dead' : 'unknown'
  } finally {
    socket.destroy()
    closeSync(descriptor)
  }
}

/** A socket's path may have 107 bytes; a data folder's may have more. */
function shortPath(folder: number, name: string): string {
  return `/proc/self/fd/${folder}/${name}`
}
