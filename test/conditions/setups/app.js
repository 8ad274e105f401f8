import { connect } from 'fenbu'
import { closing } from '../cell.js'

export async function openApp(options) {
  return closing(await connect('embedded:', options))
}
