import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { extname } from 'node:path'
import { Command, Option } from 'commander'
import { conceptFile, labFile } from '../../../platform/installation/index.ts'
import { wholeNumber } from '../input/numbers.ts'
import { writeLabFiles } from '../lab-files.ts'
import { print } from '../output/output.ts'

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  // Some browsers download text/markdown instead of showing it.
  '.md': 'text/plain',
}
const HEADERS = {
  'cache-control': 'no-cache',
  'content-security-policy': "default-src 'self'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}

const EXAMPLES = `
Examples:
  fenbu lab              serve the lab on http://127.0.0.1:4100 until Ctrl-C
  fenbu lab --port 0     pick a free port and print it
  fenbu lab --out site   write it as static files, which any web server can host under any path

The protocols run in the browser. The command only serves files, and only to this machine.`

interface LabFlags {
  readonly port: number
  readonly out?: string
}

export function labCommand(): Command {
  return new Command('lab')
    .description('Serve the lab: step through Raft, ZAB, Paxos, 2PC and 3PC in a browser, and inject faults.')
    .option('--port <port>', 'port on 127.0.0.1; 0 picks a free port', wholeNumber(0, 65_535), 4100)
    .addOption(new Option('--out <directory>', 'write the lab as static files, and exit').conflicts('port'))
    .addHelpText('after', EXAMPLES)
    .action(({ port, out }: LabFlags) => (out === undefined ? serveLab(port) : exportLab(out)))
}

async function exportLab(directory: string): Promise<void> {
  const count = await writeLabFiles(directory)
  print(
    `Wrote ${count} files to ${directory}. Host that directory on a web server: a file: URL cannot load them.`,
  )
}

async function serveLab(port: number): Promise<void> {
  const { HttpListener, formatAddress } = await import('../../../platform/host/index.ts')
  const listener = await HttpListener.open({ host: '127.0.0.1', port }, (request, response) => {
    void respond(request, response)
  })
  const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  const url = `http://${formatAddress(listener.address)}`
  print(`The lab is open: ${url}`, `Guided scenarios: ${url}/#gallery`)
  await stopped
  await listener.close({ drainTimeoutMs: 0 })
}

async function respond({ method, url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
  if (method !== 'GET' && method !== 'HEAD') {
    response.writeHead(405, { ...HEADERS, allow: 'GET, HEAD' }).end()
    return
  }
  const path = url.split('?')[0]!
  const file = labFile(path) ?? conceptFile(path)
  const content = file && (await readFile(file, 'utf8').catch(() => undefined))
  if (!file || !content) {
    response.writeHead(404, HEADERS).end()
    return
  }

  // The attribute tells the page that it can link to the concept pages.
  const body = path === '/' ? content.replace('<html ', '<html data-concept-files ') : content
  const type = `${TYPES[extname(file.pathname)]}; charset=utf-8`
  response.writeHead(200, { ...HEADERS, 'content-type': type }).end(body)
}
