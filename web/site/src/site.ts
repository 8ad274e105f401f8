import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { basename, dirname, extname, join } from 'node:path'
import { type Connect, preview } from 'vite'
import { build } from 'vitepress'
import { checkOutput } from './check-output.ts'
import { drawDiagrams } from './diagrams.ts'
import { collectContent } from './pages.ts'
import { REPOSITORY, STAGING } from './paths.ts'

const OUTPUT = join(REPOSITORY, '.fenbu/site')

/** VitePress copies this directory into the site as it is. */
const PUBLIC = join(STAGING, 'public')

/** Builds the site for a base path that begins and ends with a slash, and returns its directory. */
export async function buildSite(base: string): Promise<string> {
  const { pages, images } = collectContent(REPOSITORY)
  for (const directory of [STAGING, OUTPUT]) rmSync(directory, { recursive: true, force: true })

  for (const [page, markdown] of pages)
    write(
      join(STAGING, page),
      await drawDiagrams(page, markdown, (path, svg) => write(join(PUBLIC, path), svg)),
    )
  for (const image of images) cpSync(join(REPOSITORY, image), join(PUBLIC, image))
  writeLab(join(PUBLIC, 'lab'))

  await build(join(REPOSITORY, 'web/site'), { base, outDir: OUTPUT })
  checkOutput(OUTPUT, base)
  rmSync(STAGING, { recursive: true })
  return OUTPUT
}

/** Serves the built site on loopback, and returns its URL. The preview of VitePress would listen on every interface. */
export async function serveSite(base: string, port: number): Promise<string> {
  const { httpServer } = await preview({
    configFile: false,
    appType: 'mpa',
    base,
    build: { outDir: OUTPUT },
    plugins: [
      { name: 'pages', configurePreviewServer: ({ middlewares }) => void middlewares.use(likePages(base)) },
    ],
    preview: { host: '127.0.0.1', port, strictPort: true },
  })
  const address = httpServer.address() as AddressInfo
  return `http://${address.address}:${address.port}${base}`
}

/** Answers as GitHub Pages does: it adds the slash to the URL of a directory, and shows the 404 page for a missing file. */
function likePages(base: string): Connect.NextHandleFunction {
  return (request, response, next) => {
    const { pathname, search } = new URL(request.url ?? '/', 'http://site')
    if (!`${pathname}/`.startsWith(base)) return next()

    const path = join(OUTPUT, pathname.slice(base.length))
    const isDirectory = existsSync(join(path, 'index.html'))
    const isFile = extname(path) !== '' && existsSync(path)
    if (isDirectory && !pathname.endsWith('/'))
      response.writeHead(302, { location: `./${basename(pathname)}/${search}` }).end()
    else if (isDirectory || isFile || existsSync(`${path}.html`)) next()
    else response.writeHead(404, { 'content-type': 'text/html' }).end(readFileSync(join(OUTPUT, '404.html')))
  }
}

/** Exports the lab, and gives its page the address of the manual, to which it then links. */
function writeLab(directory: string): void {
  execFileSync(process.execPath, [join(REPOSITORY, 'dist/cli/main.js'), 'lab', '--out', directory])
  const page = join(directory, 'index.html')
  writeFileSync(page, readFileSync(page, 'utf8').replace('<html ', '<html data-manual="../" '))
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
