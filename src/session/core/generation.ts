/**
 * @fastify/session 11.2 keeps one id in the store for the life of a session. Its `regenerate` changes only the generation, which
 * the application knows as `sessionId`. The first generation equals the id, and is therefore never stored.
 */
export const GENERATION_PROPERTY = '__fastifySessionMetadata'

const STORED_GENERATION = /(?:^\{|\n)"__fastifySessionMetadata":\{"generation":("(?:[^"\\]|\\.)*")/

/** Returns the generation of a session object that belongs to `id`. */
export function generationOf(session: object, id: string): unknown {
  return (
    (session as { [GENERATION_PROPERTY]?: { generation?: unknown } })[GENERATION_PROPERTY]?.generation ?? id
  )
}

/** Returns the generation in a stored body, unless it is the first one. */
export function generationIn(body: string): string | undefined {
  const json = STORED_GENERATION.exec(body)?.[1]
  return json && JSON.parse(json)
}
