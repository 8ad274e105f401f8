import { expect } from 'vitest'

/** Orders under a request id; resolves with the status of the answer. */
export async function buy(url: string, requestId: string, item: string = 'HHKB键盘'): Promise<number> {
  return (await ask(url, requestId, item)).status
}

/**
 * Retries an order until it is confirmed. While processes are frozen or restarting, a busy machine can exceed the
 * gateway's timeout.
 */
export async function buyWithRetries(url: string, requestId: string): Promise<void> {
  const answer = async (): Promise<string> => {
    const response = await ask(url, requestId, 'HHKB键盘')
    return `${response.status} ${await response.text()}`
  }
  await expect.poll(answer, { interval: 300, timeout: 50_000 }).toMatch(/^201 /)
}

function ask(url: string, requestId: string, item: string): Promise<Response> {
  return fetch(`${url}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ item, requestId }),
  })
}
