import { fileURLToPath } from 'node:url'
import { connect } from 'fenbu/session'
import { Child } from '../harness/child.js'
import { sessionData } from './data.js'

const IN_FLIGHT = 256
const CHECK_EVERY = 1_000

/** Fills a fenbu server with sessions of different users, and measures how much its memory grows. */
export async function measureMemory(count, log) {
  const server = new Child(fileURLToPath(new URL('./server.js', import.meta.url)), [])
  try {
    const sessions = await connect(await server.answer(), { namespace: 'shop', timeoutMs: 60_000 })
    try {
      return await fill(server, sessions, count, log)
    } finally {
      await sessions.close()
    }
  } finally {
    await server.stop()
  }
}

async function fill(server, sessions, count, log) {
  const before = await server.ask('memory')
  const startedMs = performance.now()
  const samples = new Map()
  let next = 0
  const create = async () => {
    while (next < count) {
      const user = next++
      if (user % 100_000 === 0) log(`${user} of ${count} sessions`)
      const { id } = await sessions.create(sessionData(user))
      if (user % CHECK_EVERY === 0) samples.set(id, sessionData(user).userId)
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, create))
  const createdPerSecond = Math.round((count * 1000) / (performance.now() - startedMs))
  const after = await server.ask('memory')
  for (const [id, userId] of samples)
    if ((await sessions.load(id))?.data.userId !== userId || (await sessions.listOf(userId)).length !== 1)
      throw new Error(`the session of ${userId} is missing`)
  const dataBytes = JSON.stringify(sessionData(0)).length
  const overhead = (bytesOf) => Math.round((bytesOf(after) - bytesOf(before)) / count - dataBytes)
  return {
    bytesPerSession: overhead(({ rss }) => rss),
    memory: {
      sessions: count,
      dataBytes,
      liveBytesPerSession: overhead(({ heapUsed, external }) => heapUsed + external),
      createdPerSecond,
    },
  }
}
