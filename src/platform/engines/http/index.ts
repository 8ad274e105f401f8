// Importing this file loads undici.
export { HttpClient, type HttpResponse, isTooLarge, readText } from './client.ts'
