// A stand-in for Nacos that runs in a container. It serves the variable SETTINGS, and logs each request.
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

createServer(async (request, response) => {
  const { method, url = '' } = request
  console.log(method, url, await text(request))
  if (url.includes('dataId=seataServer.properties')) response.end(process.env.SETTINGS)
  else if (url.includes('/cs/')) response.writeHead(404).end('config data not exist')
  else response.end(method === 'GET' || url.includes('/beat') ? '{"code":10200,"hosts":[]}' : 'ok')
}).listen(8848)
