#!/bin/bash
# Runs fastify-seata in the image. Linux drops a signal for which process 1 has no handler, and Node.js must load
# before it can set one. So a server runs as the child of this shell, which is ready at once.
# It must be bash: other shells drop variables with dots in their names, such as seata.store.mode.
case " $* " in
  *' --check '*) exec fastify-seata "$@" ;;
  ' start '* | ' node '* | ' gateway '* | ' -'*) ;;
  *) exec fastify-seata "$@" ;;
esac

forward() {
  interrupted=yes
  kill -s "$1" $! 2> /dev/null
}
stop() {
  # A child that is still a copy of this shell would swallow the signal.
  if [ -z "$!" ] || [ /proc/$!/exe -ef /proc/$$/exe ]; then exit 0; fi
  forward "$1"
}
for signal in TERM INT; do trap "stop $signal" $signal; done
for signal in USR1 USR2; do trap "forward $signal" $signal; done

# Without a session of its own, the server would get Ctrl-C twice. Without the redirection, it would lose its input.
exec 3<&0
setsid fastify-seata "$@" <&3 3<&- &
while true; do
  interrupted=
  wait $!
  code=$?
  [ "$interrupted" ] && [ $code -gt 128 ] || break
done
# These mean that SIGINT or SIGTERM has ended the server before it had anything to close.
case $code in 130 | 143) exit 0 ;; *) exit $code ;; esac
