// `npm run lab`: serves the page and the compiled pure modules that it imports, on loopback only.
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { dirname, extname, join, normalize } from 'node:path/posix'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PAGE = '/web/lab/page'
/** The pure modules that may be served: the same files run in production. */
const PURE = /^\/dist\/(?:base|bytes|consensus|atomic-commit|sim|models|[\w-]+\/core)\//

const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' }
const HEADERS = {
  'cache-control': 'no-cache',
  'content-security-policy': "default-src 'self'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}

const { values } = parseArgs({ options: { port: { type: 'string', default: '4100' } } })

const server = createServer(async (request, response) => {
  try {
    const { pathname } = new URL(request.url, 'http://localhost')
    const file = fileOf(normalize(decodeURIComponent(pathname)))
    const text = await readFile(file)
    response
      .writeHead(200, { ...HEADERS, 'content-type': `${TYPES[extname(file)]}; charset=utf-8` })
      .end(text)
  } catch {
    response.writeHead(404, HEADERS).end()
  }
})

server.on('error', ({ code, message }) => {
  console.error(
    code === 'EADDRINUSE' ? `Port ${values.port} is in use; try: npm run lab -- --port 0` : message,
  )
  process.exitCode = 1
})
server.listen(Number(values.port), '127.0.0.1', () => {
  console.log(`The lab is open: http://127.0.0.1:${server.address().port}`)
})

/**
 * URLs mirror repository paths, so that imports resolve alike in the browser and in tools. Throws for any file outside
 * the page and the pure modules.
 */
function fileOf(path) {
  if (path === '/') return join(ROOT, PAGE, 'index.html')
  const isPage = dirname(path) === PAGE && extname(path) in TYPES
  const isCode = PURE.test(path) && extname(path) === '.js'
  if (isPage || isCode) return join(ROOT, path)
  throw new Error(`there is no ${path}`)
}
