import type { FlowCall } from 'fenbu/workflow'
import { setting } from './setting.ts'

const PROVIDER_URL = setting('PROVIDER_URL')

/** Calls the provider of payments and mail. The key of a step is the same in each attempt, so a retry has no second effect. */
export async function post(path: string, body: object, { metadata, signal }: FlowCall): Promise<void> {
  const response = await fetch(new URL(path, PROVIDER_URL), {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': metadata['fenbu-step'] },
    body: JSON.stringify(body),
    signal,
  })
  await response.body?.cancel()
  if (!response.ok) throw new Error(`the provider answered ${path} with ${response.status}`)
}
