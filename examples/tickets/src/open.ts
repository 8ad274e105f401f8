import { drizzle } from 'drizzle-orm/mysql2'
import { connect } from 'fenbu'
import { setting } from './setting.ts'

/** Connects a process to MySQL and to the Redis of `FENBU_URL`. `ADMIN_PORT` serves its probes and metrics. */
export async function open(name: string) {
  const db = drizzle(setting('DATABASE_URL'))
  const http = { port: Number(setting('ADMIN_PORT', '0')) }
  const app = await connect(undefined, { name, logger: console, provide: { http } })
  return { app, db, workflows: await app.workflows(db) }
}
