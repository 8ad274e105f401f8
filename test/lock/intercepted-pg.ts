import pg from 'pg'
import { onTestFinished, vi } from 'vitest'

const APPLICATION = 'intercepted'

/**
 * Returns a URL of the same database, whose connections pass each statement to `intercept`. That gets the statement's text and
 * values, and a function that sends it.
 */
export function intercepted(url, intercept) {
  const { query } = pg.Client.prototype
  const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (statement, values) {
    const send = () => query.call(this, statement, values)
    if (this.connectionParameters.application_name !== APPLICATION) return send()
    return intercept(statement.text ?? statement, values ?? statement.values, send)
  })
  onTestFinished(() => spy.mockRestore())
  return `${url}?application_name=${APPLICATION}`
}
