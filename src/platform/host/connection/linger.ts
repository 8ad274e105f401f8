import type { ByteStream, Timers } from '../../base/index.ts'

/** Time in which the peer must read some of the remaining bytes, or close its side if none remain, in ms. */
const LINGER_MS = 1_000

/**
 * Lingering close: gives the peer time to read the last bytes and close its side. The owner of the socket keeps reading
 * meanwhile, because closing a socket with unread input resets it and destroys the bytes in transit (RFC 1122
 * §4.2.2.13).
 */
export function linger(socket: ByteStream, takenBytes: () => number, unrefTimers: Timers): void {
  let before = takenBytes()
  const check = (): void => {
    const now = takenBytes()
    if (now === before) socket.destroy()
    else timer = unrefTimers.after(LINGER_MS, check)
    before = now
  }
  let timer = unrefTimers.after(LINGER_MS, check)
  socket.once('close', () => timer.cancel())
}
