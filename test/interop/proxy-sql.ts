// A stand-in for ProxySQL, which no registry packages. It follows `lib/MySQL_Session.cpp` and `lib/mysql_connection.cpp`
// of ProxySQL 2.7, with the usual rules for splitting reads. It serves accounts without a password.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { onTestFinished } from 'vitest'

const COM_QUERY = 3
const CLIENT_QUERY_ATTRIBUTES = 1 << 27
const [OK, AUTH_SWITCH, ERROR] = [0x00, 0xfe, 0xff]

/**
 * Starts the proxy in front of MariaDB or MySQL.
 *
 * - It answers SET TRANSACTION itself, and sends it before the next statement. If it fails there, that statement gets
 *   the error, and the transaction is lost.
 * - It answers the query for `version_comment` with its own name.
 * - After any other SET with a variable, the connection is locked to the primary, and a read for the replica fails with 9006.
 * - Outside of a transaction, a SELECT goes to the replica unless it ends in FOR UPDATE. That replica has stopped: it is a
 *   read-only snapshot from the login of the connection. Create the tables before that.
 */
export async function startProxySql(url: string, { splitsReads = true } = {}) {
  const sockets = new Set()
  const proxy = {
    url: '',
    /** All statements of the clients. */
    statements: [] as string[],
    /** Those that went to the replica. */
    replicaReads: [] as string[],
    /** Those after which ProxySQL or RDS Proxy no longer shares the server's connection. Both track the two settings of drivers. */
    pinning: () => proxy.statements.filter((sql) => /^set (?!names |time_zone )|@/i.test(sql)),
  }

  async function serve(clientSocket) {
    const open = (socket) => {
      sockets.add(socket.on('error', () => {}))
      socket.on('close', () => clientSocket.destroy())
      clientSocket.on('close', () => socket.destroy())
      return new Peer(socket)
    }
    const dial = () => open(connect({ port: Number(new URL(url).port), host: '127.0.0.1', noDelay: true }))
    const [client, primary, replica] = [open(clientSocket), dial(), dial()]

    const greeting = await primary.next()
    client.write(greeting)
    const login = await client.next()
    const hasAttributes = capabilitiesOf(greeting) & login.readUInt32LE(4) & CLIENT_QUERY_ATTRIBUTES
    const prefix = Buffer.from(hasAttributes ? [COM_QUERY, 0, 1] : [COM_QUERY])
    const ask = (server, sql) => {
      const answer = server.next()
      server.write(packetOf(0, prefix, Buffer.from(sql)))
      return answer
    }

    await replica.next()
    await logIn(replica, login)
    await ask(replica, 'start transaction with consistent snapshot, read only')
    client.write(renumbered(await logIn(primary, login), 2))
    for (const server of [primary, replica]) server.forwardTo(client)

    let isInTransaction = false
    let isLocked = false
    let deferred: string | undefined
    for (;;) {
      const packet = await client.next()
      if (packet[4] !== COM_QUERY) {
        primary.write(packet)
        continue
      }

      const sql = packet
        .subarray(4 + prefix.length)
        .toString()
        .replace(/^\/\* .*? \*\/ /, '')
      proxy.statements.push(sql)
      if (!isLocked && /^set transaction /i.test(sql)) {
        deferred = sql
        client.write(packetOf(1, Buffer.from([OK, 0, 0, isInTransaction ? 3 : 2, 0, 0, 0])))
        continue
      }

      if (sql === 'select @@version_comment limit 1') {
        primary.write(packetOf(0, prefix, Buffer.from("select '(ProxySQL)' as `@@version_comment`")))
        continue
      }

      const isRead = /^select/i.test(sql) && !/^select.*for update$/i.test(sql)
      if (splitsReads && isRead && !isInTransaction) {
        proxy.replicaReads.push(sql)
        deferred = undefined
        if (isLocked) client.write(errorOf(9006, 'ProxySQL Error: connection is locked to hostgroup 0'))
        else replica.write(packet)
        continue
      }

      const answer = deferred && (await ask(primary, deferred))
      if (answer?.[4] === ERROR) {
        await ask(primary, 'rollback')
        isInTransaction = false
        client.write(answer)
        continue
      }

      deferred = undefined
      isLocked ||= /^set .*@/i.test(sql)
      if (/^(?:begin|start transaction)/i.test(sql)) isInTransaction = true
      if (/^(?:commit|rollback(?! to))/i.test(sql)) isInTransaction = false
      primary.write(packet)
    }
  }

  const server = createServer({ noDelay: true }, serve)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  proxy.url = Object.assign(new URL(url), { port: server.address().port }).href
  return proxy
}

/** One end of a connection, which yields whole packets. */
class Peer {
  #socket
  #packets = []
  #waiting
  #target

  constructor(socket) {
    this.#socket = socket
    let bytes = Buffer.alloc(0)
    socket.on('data', (chunk) => {
      bytes = Buffer.concat([bytes, chunk])
      while (bytes.length >= 4 && bytes.length >= 4 + bytes.readUIntLE(0, 3)) {
        const end = 4 + bytes.readUIntLE(0, 3)
        this.#receive(bytes.subarray(0, end))
        bytes = bytes.subarray(end)
      }
    })
  }

  next() {
    return this.#packets.shift() ?? new Promise((resolve) => (this.#waiting = resolve))
  }

  write(packet) {
    this.#socket.write(packet)
  }

  /** Passes on the packets for which no `next` waits. */
  forwardTo(target) {
    this.#target = target
  }

  #receive(packet) {
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting) waiting(packet)
    else if (this.#target) this.#target.write(packet)
    else this.#packets.push(packet)
  }
}

/** Returns the server's last packet. Each plugin takes an empty response for an empty password. */
async function logIn(server, login) {
  server.write(login)
  for (;;) {
    const packet = await server.next()
    if (packet[4] === OK || packet[4] === ERROR) return packet
    if (packet[4] === AUTH_SWITCH) server.write(packetOf(packet[3] + 1))
  }
}

/** The upper 16 bits, which follow the version, the connection id, the salt, the lower bits, the character set and the status. */
function capabilitiesOf(greeting) {
  return greeting.readUInt16LE(greeting.indexOf(0, 5) + 1 + 4 + 9 + 2 + 1 + 2) << 16
}

function packetOf(sequence, ...parts) {
  const packet = Buffer.concat([Buffer.alloc(4), ...parts])
  packet.writeUIntLE(packet.length - 4, 0, 3)
  packet[3] = sequence
  return packet
}

function renumbered(packet, sequence) {
  return packetOf(sequence, packet.subarray(4))
}

function errorOf(code, message) {
  return packetOf(1, Buffer.from([ERROR, code & 0xff, code >> 8]), Buffer.from(`#Y0000${message}`))
}
