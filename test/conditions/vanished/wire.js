// Reads the statements of a connection, and the server's transaction status, from its traffic. `statementsIn`
// takes the client's bytes. `statusAfter` takes the server's, and returns whether a transaction is open, or
// undefined if they do not answer a statement.

export const READERS = { 'postgres:': postgresReader, 'mysql:': mysqlReader }

function postgresReader() {
  // The startup message has no type, and begins with its length.
  const sizeOf = (bytes) => (bytes[0] === 0 ? bytes.readInt32BE(0) : 1 + bytes.readInt32BE(1))
  const requests = splitter(sizeOf)
  const replies = splitter(sizeOf)
  const typeOf = (message) => message.toString('latin1', 0, 1)
  const prepared = new Map()

  return {
    statementsIn: (bytes) =>
      requests(bytes).flatMap((message) => {
        const [first, second] = message.toString('latin1', 5).split('\0')
        if (typeOf(message) === 'P') prepared.set(first, second)
        if (typeOf(message) === 'B') return prepared.get(second)
        return typeOf(message) === 'Q' ? first : []
      }),

    statusAfter(bytes) {
      const ready = replies(bytes).findLast((message) => typeOf(message) === 'Z')
      return ready && ready.toString('latin1', 5) !== 'I'
    },
  }
}

const COM_QUERY = 0x03
const COM_STMT_PREPARE = 0x16
const COM_STMT_EXECUTE = 0x17
const SERVER_STATUS_IN_TRANS = 1
/** The size of a length-encoded integer by its first byte, if it is not 1. */
const INTEGER_BYTES = { 252: 3, 253: 4, 254: 9 }

function mysqlReader() {
  const sizeOf = (bytes) => 4 + bytes.readUIntLE(0, 3)
  const requests = splitter(sizeOf)
  const replies = splitter(sizeOf)
  const prepared = new Map()
  let unanswered
  let isOpen = false

  return {
    statementsIn: (bytes) =>
      requests(bytes).flatMap((packet) => {
        // Only a command has the sequence number 0.
        if (packet[3] !== 0) return []
        unanswered = { command: packet[4], text: packet.toString('latin1', 5) }
        if (packet[4] === COM_STMT_EXECUTE) return prepared.get(packet.readUInt32LE(5))
        return packet[4] === COM_QUERY ? unanswered.text : []
      }),

    statusAfter(bytes) {
      const [packet] = replies(bytes)
      if (!packet || !unanswered) return undefined
      const { command, text } = unanswered
      unanswered = undefined

      if (command === COM_STMT_PREPARE) {
        prepared.set(packet.readUInt32LE(5), text)
        return undefined
      }

      // In an OK packet, the status follows the number of rows and the last id.
      if (packet[4] === 0) {
        const after = (offset) => offset + (INTEGER_BYTES[packet[offset]] ?? 1)
        isOpen = Boolean(packet[after(after(5))] & SERVER_STATUS_IN_TRANS)
      }
      return isOpen
    },
  }
}

/** Returns a function that takes the next bytes of a stream, and returns the messages that they complete. */
function splitter(sizeOf) {
  let rest = Buffer.alloc(0)
  return (bytes) => {
    rest = Buffer.concat([rest, bytes])
    const messages = []
    while (rest.length >= 5 && rest.length >= sizeOf(rest)) {
      messages.push(rest.subarray(0, sizeOf(rest)))
      rest = rest.subarray(sizeOf(rest))
    }
    return messages
  }
}
