//! Options of sockets. Most only read back as they were set; a run lists those whose missing effect
//! a program could notice.

use super::keepalive;
use super::state::{Call, CallResult, Handled, Program};
use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use nix::errno::Errno;
use socket2::Type;

const VALUE_BYTES_MAX: u32 = 256;

/// The kernel's Unix socket applies these itself.
const NATIVE: [i32; 3] = [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO, libc::SO_PASSCRED];

/// Linux reads these back as 0 or 1.
const SWITCHES: [(i32, i32); 7] = [
    (SOL_SOCKET, libc::SO_BROADCAST),
    (SOL_SOCKET, libc::SO_KEEPALIVE),
    (SOL_SOCKET, libc::SO_REUSEADDR),
    (SOL_SOCKET, libc::SO_REUSEPORT),
    (IPPROTO_TCP, libc::TCP_CORK),
    (IPPROTO_TCP, libc::TCP_NODELAY),
    (IPPROTO_IPV6, libc::IPV6_V6ONLY),
];

fn missing_effect(key: (i32, i32), is_tcp: bool) -> Option<&'static str> {
    Some(match key {
        (SOL_SOCKET, libc::SO_RCVLOWAT) => "SO_RCVLOWAT",
        (SOL_SOCKET, libc::SO_REUSEPORT) if !is_tcp => "SO_REUSEPORT of UDP",
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => "TCP_USER_TIMEOUT",
        (IPPROTO_IP, libc::IP_PKTINFO) => "IP_PKTINFO",
        (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) | (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP) => {
            "multicast"
        }
        _ => return None,
    })
}

impl Program {
    pub(super) fn set_socket_option(&mut self, call: &Call) -> CallResult {
        let ([_, level, option, value, length, _], socket) =
            (call.arguments, self.socket_of(call)?);
        let (key, is_tcp) = ((level as i32, option as i32), socket.r#type()? == Type::STREAM);
        let own = match (key, self.sockets.get_mut(&socket)) {
            ((SOL_SOCKET, option), _) if NATIVE.contains(&option) => return Ok(Handled::NATIVELY),
            // The limits of buffers differ between machines.
            ((SOL_SOCKET, _), None) => return Ok(Handled::returns(0)),
            (_, None) => return Ok(Handled::NATIVELY),
            ((IPPROTO_IPV6, _), Some(own)) if own.family == libc::AF_INET => {
                return Err(Errno::ENOPROTOOPT.into());
            }
            ((IPPROTO_TCP, _), _) if !is_tcp => return Err(Errno::ENOPROTOOPT.into()),
            (_, Some(own)) => own,
        };
        let bytes = call.memory.read(value, (length as u32).min(VALUE_BYTES_MAX) as usize)?;
        let number = bytes.first_chunk().copied().map(i32::from_le_bytes).ok_or(Errno::EINVAL);
        own.options.insert(
            key,
            match key {
                _ if SWITCHES.contains(&key) => i32::from(number? != 0).to_le_bytes().into(),
                (SOL_SOCKET, libc::SO_RCVBUF | libc::SO_SNDBUF) => {
                    number?.saturating_mul(2).to_le_bytes().into()
                }
                (IPPROTO_TCP, libc::TCP_KEEPIDLE..=libc::TCP_KEEPCNT)
                    if !(1..=i16::MAX.into()).contains(&number?) =>
                {
                    return Err(Errno::EINVAL.into());
                }
                _ => bytes,
            },
        );
        self.connections.apply_options(&socket, own);
        if let Some(name) = missing_effect(key, is_tcp).filter(|_| own.is_set(key.0, key.1)) {
            self.note_refusal(name);
        }
        Ok(Handled::returns(0))
    }

    pub(super) fn socket_option(&mut self, call: &Call) -> CallResult {
        let ([_, level, option, value, length, _], socket) =
            (call.arguments, self.socket_of(call)?);
        let Some(own) = self.sockets.get(&socket) else { return Ok(Handled::NATIVELY) };
        let number = |number: i32| number.to_le_bytes().to_vec();
        let mut bytes = match (level as i32, option as i32) {
            key if let Some(bytes) = own.options.get(&key) => bytes.clone(),
            (SOL_SOCKET, libc::SO_DOMAIN) => number(own.family),
            (SOL_SOCKET, libc::SO_PROTOCOL) if socket.r#type()? == Type::STREAM => {
                number(IPPROTO_TCP)
            }
            (SOL_SOCKET, libc::SO_PROTOCOL) => number(libc::IPPROTO_UDP),
            (SOL_SOCKET, libc::SO_ERROR)
                if let Some(errno) = self.connections.take_error(&socket) =>
            {
                number(errno as i32)
            }
            (SOL_SOCKET, libc::SO_ERROR) => {
                number(socket.take_error()?.map_or(0, |_| libc::ECONNREFUSED))
            }
            (SOL_SOCKET, _) => return Ok(Handled::NATIVELY),
            (IPPROTO_TCP, option)
                if let Some(it) = keepalive::OPTIONS.iter().find(|it| it.0 == option) =>
            {
                number(it.1)
            }
            (IPPROTO_TCP, libc::TCP_INFO) => {
                self.note_refusal("TCP_INFO");
                vec![0; VALUE_BYTES_MAX as usize]
            }
            // That of Ethernet, with timestamps.
            (IPPROTO_TCP, libc::TCP_MAXSEG) => number(1448),
            (IPPROTO_IP, libc::IP_OPTIONS) => Vec::new(),
            (IPPROTO_TCP | IPPROTO_IP | IPPROTO_IPV6, _) => number(0),
            _ => return Err(Errno::ENOPROTOOPT.into()),
        };
        bytes.truncate(call.memory.word32(length)? as usize);
        call.memory.write(value, &bytes)?;
        call.memory.write(length, &(bytes.len() as u32).to_le_bytes())?;
        Ok(Handled::returns(0))
    }
}
