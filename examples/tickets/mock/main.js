import { createProvider } from './provider.js'

const { PORT = 3000, PROVIDER_URL, WEBHOOK_TOKEN } = process.env

async function deliver(payment) {
  const response = await fetch(`http://127.0.0.1:${PORT}/webhook`, {
    method: 'POST',
    headers: { authorization: `Bearer ${WEBHOOK_TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify(payment),
  })
  await response.body?.cancel()
  return response.status
}

const { server } = createProvider({ deliver, beforeAnswer: console.log })
server.listen(new URL(PROVIDER_URL).port, '127.0.0.1', () => console.log('provider is ready'))
