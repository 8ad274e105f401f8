import { type INestApplication, ValidationPipe } from '@nestjs/common'
import session from 'express-session'
import type { App } from 'fenbu'
import { FENBU_APP, RemoteErrorFilter } from 'fenbu/nestjs'
import { FenbuErrorsFilter } from './fenbu-errors.filter'

/** Sets up HTTP, for `main.ts` and for the test. All instances share the login sessions. */
export async function configure(app: INestApplication): Promise<void> {
  const sessions = await app.get<App>(FENBU_APP).sessions({ namespace: 'orders' })
  const secret = process.env.SESSION_SECRET!
  app.use(session({ store: sessions.store(), secret, resave: false, saveUninitialized: false }))
  app.useGlobalPipes(new ValidationPipe())

  // Nest uses the last filter that matches. This one passes on the exceptions of other services.
  const adapter = app.getHttpAdapter()
  app.useGlobalFilters(new FenbuErrorsFilter(adapter), new RemoteErrorFilter(adapter))
}
