// The requests that are timed, made cheaply: what is measured is the server.

export const DATA_BYTES = 100
/** Operations of one multi, and children of the node that is listed. */
const SEVERAL = 10
const CODE = { create: 1, exists: 3, get: 4, set: 5, children: 8, multi: 14, addWatch: 106, ping: 11 }
const PING_XID = -2
const HEADER_BYTES = 12
const DIGITS = 9

const int = (value) => {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
const buffer = (bytes) => Buffer.concat([int(bytes.length), bytes])
const string = (text) => buffer(Buffer.from(text))
const OPEN_ACL = Buffer.concat([int(1), int(31), string('world'), string('anyone')])
const DATA = buffer(Buffer.alloc(DATA_BYTES, 0x61))
const NO = Buffer.from([0])
const YES = Buffer.from([1])
/** In front of each operation of a multi: its type, that it is not the end, no error. */
const part = (type, done = NO) => Buffer.concat([int(type), done, int(-1)])

function frame(xid, code, ...fields) {
  const body = Buffer.concat(fields)
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + body.length)
  bytes.writeInt32BE(8 + body.length, 0)
  bytes.writeInt32BE(xid, 4)
  bytes.writeInt32BE(code, 8)
  body.copy(bytes, HEADER_BYTES)
  return bytes
}

const create = (path) => frame(1, CODE.create, string(path), DATA, OPEN_ACL, int(0))
export const createNode = create
export const watchForGood = (path) => frame(1, CODE.addWatch, string(path), int(0))
export const ping = frame(PING_XID, CODE.ping)

const set = (path) => [string(path), DATA, int(-1)]

/** Requests that create the nodes of a connection; they are sent before anything is timed. */
export const nodesOf = (connection) => {
  const path = `/bench-${connection}`
  const names = Array.from({ length: SEVERAL }, (_, i) => `${path}-list/n${i}`)
  return [path, `${path}-list`, ...names].map(create)
}

/** By operation, a function that makes one request after the other. */
const MAKERS = {
  get: (path) => patched(frame(0, CODE.get, string(path), NO)),
  exists: (path) => patched(frame(0, CODE.exists, string(path), NO)),
  children: (path) => patched(frame(0, CODE.children, string(`${path}-list`), NO)),
  set: (path) => patched(frame(0, CODE.set, ...set(path))),
  create(path) {
    const child = string(`${path}/n${'0'.repeat(DIGITS)}`)
    return patched(frame(0, CODE.create, child, DATA, OPEN_ACL, int(0)), HEADER_BYTES + child.length)
  },
  /** Counted as one, though it changes `SEVERAL` nodes. */
  multi(path) {
    const parts = Array.from({ length: SEVERAL }, (_, i) => [part(CODE.set), ...set(`${path}-list/n${i}`)])
    return patched(frame(0, CODE.multi, ...parts.flat(), part(-1, YES)))
  },
  /** Half reads, half writes. */
  mixed(path) {
    const [read, write] = [MAKERS.get(path), MAKERS.set(path)]
    return (xid) => (xid % 2 === 0 ? read(xid) : write(xid))
  },
}

export const OPERATIONS = Object.keys(MAKERS)

export const requestsOf = (operation, connection) => MAKERS[operation](`/bench-${connection}`)

let created = 0

/** `numberEnd`: where the number in the path ends, if there is one to count up. */
function patched(template, numberEnd) {
  return (xid) => {
    const copy = Buffer.from(template)
    copy.writeInt32BE(xid, 4)
    if (numberEnd === undefined) return copy
    let rest = ++created
    for (let at = numberEnd - 1; rest > 0; at--) {
      copy[at] = 0x30 + (rest % 10)
      rest = Math.floor(rest / 10)
    }
    return copy
  }
}
