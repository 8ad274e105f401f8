// The gateway: logins, the customers' API and the provider's webhook.
import { once } from 'node:events'
import { serve } from '@hono/node-server'
import { eq } from 'drizzle-orm'
import { defineError, toResponse } from 'fenbu/rpc'
import type { Session } from 'fenbu/session'
import { isFenbuError } from 'fenbu/workflow'
import { Hono } from 'hono'
import { bearerAuth } from 'hono/bearer-auth'
import { bodyLimit } from 'hono/body-limit'
import { streamSSE } from 'hono/streaming'
import { validator } from 'hono/validator'
import { z } from 'zod'
import { Orders, Purchase } from './contracts.ts'
import { open } from './open.ts'
import { isPassword } from './passwords.ts'
import { setting } from './setting.ts'
import { users } from './tables.ts'

const BadRequest = defineError('TICKETS_BAD_REQUEST', { httpStatus: 400 })
const NotLoggedIn = defineError('TICKETS_NOT_LOGGED_IN', { httpStatus: 401 })

// MySQL ignores case, so each other spelling of a name would get a login limit of its own.
const Login = z.object({ name: z.string().regex(/^[a-z0-9]{1,64}$/), password: z.string() })
const Buy = z.object({ seat: z.string(), card: z.string() })
const Payment = z.object({ order: z.uuid(), outcome: z.enum(['captured', 'declined']) })

const { app, db, workflows } = await open('gateway')
const sessions = await app.sessions<{ userId: string }>({ namespace: 'tickets' })
const logins = app.limiter('login', { permits: 5, windowMs: 15 * 60_000 })
const orders = app.service(Orders)
const purchase = workflows.handle(Purchase)

const web = new Hono<{ Variables: { session: Session<{ userId: string }>; user: string } }>()
web.use(async (c, next) => {
  await next()
  // Node's `server.close()` waits for ever for a connection that a client keeps busy.
  if (!server.listening) c.header('Connection', 'close')
})
web.use(bodyLimit({ maxSize: 4_096 }), sessions.hono())
web.onError((error) => {
  const { body, ...init } = toResponse(error)
  return new Response(body, init)
})

web.post('/login', json(Login), async (c) => {
  const { name, password } = c.req.valid('json')
  const { allowed, resetMs } = await logins.take(name)
  if (!allowed) return c.body(null, 429, { 'Retry-After': String(Math.ceil(resetMs / 1_000)) })

  const [user] = await db.select().from(users).where(eq(users.name, name))
  if (!user || !(await isPassword(password, user.passwordHash))) throw NotLoggedIn('wrong name or password')

  await logins.reset(name)
  c.var.session.data.userId = name
  await c.var.session.regenerate()
  return c.body(null, 204)
})

web.use('/orders/*', (c, next) => {
  const { userId } = c.var.session.data
  if (userId === undefined) throw NotLoggedIn('log in first')
  c.set('user', userId)
  return next()
})

web.post('/orders', json(Buy), async (c) => {
  const key = c.req.header('Idempotency-Key') ?? ''
  return c.json(await orders.buy({ ...c.req.valid('json'), user: c.var.user, key }), 202)
})

web.get('/orders/:id', async (c) => c.json(await orders.get({ user: c.var.user, id: c.req.param('id') })))

web.get('/orders/:id/events', async (c) => {
  // This refuses the order of another user.
  const { id } = await orders.get({ user: c.var.user, id: c.req.param('id') })
  const { signal } = c.req.raw
  return streamSSE(c, async (stream) => {
    try {
      for await (const { state } of purchase.watch(id, { signal })) await stream.writeSSE({ data: state })
    } catch (error) {
      // A shutdown ends the watch, and the browser's EventSource reconnects to another gateway.
      if (!signal.aborted && !isFenbuError(error, 'WORKFLOW_CLOSED')) throw error
    }
  })
})

// A repeated webhook changes nothing. One after the deadline gets 409, and the purchase refunds its charge.
web.post('/webhook', bearerAuth({ token: setting('WEBHOOK_TOKEN') }), json(Payment), async (c) => {
  const { order, outcome } = c.req.valid('json')
  await purchase.signal(order, 'payment', outcome)
  return c.body(null, 204)
})

const server = serve({ fetch: web.fetch, hostname: '127.0.0.1', port: Number(setting('PORT', '3000')) })
await once(server, 'listening')
app.closeOnSignal({ onDrain: () => once(server.close(), 'close') })
console.log('gateway is ready')

/** A middleware that validates the JSON body. */
function json<Body>(schema: z.ZodType<Body>) {
  return validator('json', (body) => {
    const parsed = schema.safeParse(body)
    if (!parsed.success) throw BadRequest(z.prettifyError(parsed.error))
    return parsed.data
  })
}
