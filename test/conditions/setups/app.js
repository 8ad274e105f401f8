import { connect } from 'fenbu'
import { closing, given } from '../cell.js'

/** A table can give its cells a `sharedServer`, which saves the start of an embedded one. */
export async function openApp(options) {
  if (given.sharedServer)
    return closing(await connect(given.sharedServer.url, { registry: { cacheFolder: false }, ...options }))
  return closing(await connect('embedded:', options))
}
