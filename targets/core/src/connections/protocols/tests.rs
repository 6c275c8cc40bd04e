//! A conversation in each protocol, for the tests of the interceptor.

use super::http2::PREFACE;
use crate::seed::Stream;

/// Segments, each with whether the server sends it.
pub(crate) type Dialogue = Vec<(bool, Vec<u8>)>;

pub(crate) struct Sample {
    /// Requests and their replies. Either may be empty.
    exchanges: Vec<[Vec<u8>; 2]>,
    /// So many of the first have to wait for each other.
    sequential: usize,
    /// Whether a reply may overtake another.
    is_multiplexed: bool,
    /// Each call, with its distinct requests and replies.
    pub(crate) steps: &'static str,
}

impl Sample {
    pub(crate) fn in_turns(&self) -> Dialogue {
        let turns = self.exchanges.iter().flat_map(|it| [false, true].into_iter().zip(it.clone()));
        turns.filter(|it| !it.1.is_empty()).collect()
    }

    /// With random pipelines, orders of replies and sizes of segments.
    pub(crate) fn rearranged(&self, stream: &mut Stream) -> Dialogue {
        let (first, rest) = self.exchanges.split_at(self.sequential);
        let mut dialogue = Vec::new();
        for pipeline in first.chunks(1).chain(rest.chunks(stream.between(1, 4) as usize)) {
            for is_reply in [false, true] {
                let mut messages =
                    Vec::from_iter(pipeline.iter().map(|it| &it[usize::from(is_reply)][..]));
                if is_reply && self.is_multiplexed {
                    stream.shuffle(&mut messages);
                }
                let size = stream.spread(1, 200) as usize;
                dialogue.extend(messages.concat().chunks(size).map(|it| (is_reply, it.to_vec())));
            }
        }
        dialogue
    }
}

pub(crate) fn samples() -> Vec<Sample> {
    vec![http1(), http2(), redis(), postgres(), mysql(), kafka(), mongodb(), amqp()]
}

fn http1() -> Sample {
    let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
    let exchanges = [
        ["POST /graphql HTTP/1.1\r\nContent-Length: 7\r\n\r\n", "HTTP/1.1 100 Continue\r\n\r\n"],
        ["quote 1", ok],
        ["POST /graphql HTTP/1.1\r\nContent-Length: 7\r\n\r\nquote 2", ok],
        ["HEAD /v2/items/7a1?key=secret HTTP/1.1\r\n\r\n", ok.trim_end_matches("ok")],
        ["POST /graphql HTTP/1.1\r\nContent-Length: 6\r\n\r\ncharge", ok],
        ["PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", ok],
    ];
    let steps = "HEAD /v2/items/* 1/1, POST /graphql 2/2, PUT /a 1/1";
    Sample {
        exchanges: exchanges.map(|it| it.map(Vec::from)).into(),
        sequential: 0,
        is_multiplexed: false,
        steps,
    }
}

fn http2() -> Sample {
    let frame = |kind, flags, stream, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, stream], payload].concat()
    };
    let (mut encoder, mut exchanges) =
        (loona_hpack::Encoder::new(), vec![[PREFACE.to_vec(), frame(4, 0, 0, b"")]]);
    for (stream, path) in [(1, "/Ledger/Pay"), (3, "/Ledger/List"), (5, "/Ledger/Pay")] {
        let block = encoder.encode([(&b":method"[..], &b"POST"[..]), (b":path", path.as_bytes())]);
        let request = [frame(1, 4, stream, &block), frame(0, 1, stream, b"hi")];
        let reply = [
            frame(6, 0, 0, b"pingpong"),
            frame(1, 4, stream, b"\x88"),
            frame(1, 5, stream, b"\x88"),
        ];
        exchanges.push([request.concat(), reply.concat()]);
    }
    Sample {
        exchanges,
        sequential: 0,
        is_multiplexed: true,
        steps: "POST /Ledger/List 1/1, POST /Ledger/Pay 1/1",
    }
}

fn redis() -> Sample {
    let exchanges = [
        ["*2|$5|HELLO|$1|3|", "%1|$5|proto|:3|"],
        ["*2|$4|LPOP|$4|jobs|", "$-1|"],
        ["*2|$4|LPOP|$4|jobs|", ">2|$7|message|$1|a|*1|*2|$2|||:1|"],
        ["*2|$4|LPOP|$4|jobs|", "_|"],
        ["*1|$5|MULTI|*2|$4|INCR|$7|order-1|*1|$4|EXEC|", "+OK|+QUEUED|*1|:1|"],
        ["*1|$5|MULTI|*2|$4|INCR|$7|order-2|*1|$4|EXEC|", "+OK|+QUEUED|*1|:1|"],
        ["*1|$5|MULTI|*2|$4|INCR|$8|refund-1|*1|$4|EXEC|", "+OK|+QUEUED|*1|:1|"],
    ];
    let exchanges = exchanges.map(|it| it.map(|it| it.replace('|', "\r\n").into())).into();
    Sample {
        exchanges,
        sequential: 0,
        is_multiplexed: false,
        steps: "EXEC 2/2, HELLO 0/0, INCR 0/0, LPOP 1/2, MULTI 0/0, pushed message 0/1",
    }
}

fn postgres() -> Sample {
    let message =
        |it: &str| [&[it.as_bytes()[0], 0, 0, 0, it.len() as u8 + 3], &it.as_bytes()[1..]].concat();
    let mut exchanges = vec![
        [b"\0\0\0\x08\x04\xd2\x16\x2f".to_vec(), b"N".to_vec()],
        [b"\0\0\0\x10\0\x03\0\0user\0a\0\0".to_vec(), message("ZI")],
    ];
    let statements = [
        ["QBEGIN ISOLATION LEVEL READ COMMITTED\0", "ZT"],
        ["Q/* from x */ select updated_at, 'from secret;' FROM \"users\"\0", "ZT"],
        ["P\0INSERT INTO orders VALUES ($1, $a$; END $a$)\0|B\0\0 7|E\0|S", "ZT"],
        ["QCOMMIT\0", "ZI"],
        ["Pa\0WITH due AS (SELECT 1 FOR UPDATE) DELETE FROM jobs\0|S", "ZI"],
        ["B\0a\0 1|E\0|S", "CDELETE 0\0|ZI"],
        ["B\0a\0 2|E\0|S", "CDELETE 1\0|ZI"],
        ["QBEGIN; DELETE FROM carts\0", "ZT"],
        ["QPREPARE TRANSACTION 'a'\0", "ZI"],
        ["QCOMMIT PREPARED 'a'\0", "ZI"],
        ["QBEGIN; TRUNCATE carts\0", "ZT"],
        ["QROLLBACK\0", "ZI"],
        ["F\0\0\0\x01", "ZI"],
    ];
    exchanges.extend(statements.map(|it| it.map(|it| it.split('|').flat_map(message).collect())));
    let steps = "BEGIN 0/0, COMMIT PREPARED 1/1, COMMIT of INSERT orders 1/1, \
        DELETE carts (first in a transaction) 1/0, DELETE jobs 1/2, \
        INSERT orders (in a transaction) 0/0, PREPARE 0/0, \
        PREPARE TRANSACTION (in a transaction) 1/1, ROLLBACK 0/0, \
        SELECT users (first in a transaction) 1/0, TRUNCATE (first in a transaction) 1/0, \
        function call 1/1, login 0/0";
    Sample { exchanges, sequential: 2, is_multiplexed: false, steps }
}

fn mysql() -> Sample {
    let packets = |first: u8, all: &[u8]| {
        let numbered = (first..).zip(all.split(|it| *it == b'|'));
        numbered.flat_map(|(number, it)| [&[it.len() as u8, 0, 0, number], it].concat()).collect()
    };
    let mut exchanges = vec![
        [Vec::new(), packets(0, b"\n8.0.1\0")],
        [packets(1, b"\0\x02\0\0"), packets(2, b"\0")],
    ];
    let commands: [[&[u8]; 2]; 18] = [
        [b"\x0e", b"\0\0\0\x02\0"],
        [b"\x7b\x01", b"\0\0\0\x02\0"],
        [b"\x16INSERT INTO logs VALUES (?)", b"\0\x06\0\0\0|\x03def"],
        [b"\xfa\x06\0\0\0", b"\0\x02\0\x02\0"],
        [
            b"\x03SELECT 'a\\' FROM secret' FROM `jobs`",
            b"\x01|\x03def|\xfe\0\0\x02\0|\xfe\0\0\x02\0",
        ],
        [b"\x03SELECT 'b' FROM `jobs`", b"\x01|\x03def|\x01b|\xfe\0\0\x02\0\0\0"],
        [b"\x03SET autocommit = 0", b"\0\0\0\0\0"],
        [b"\x03DELETE FROM logs", b"\0\x01\0\x01\0"],
        [b"\x03DROP TABLE logs", b"\0\0\0\0\0"],
        [b"\x16UPDATE jobs SET a = ?", b"\0\x07\0\0\0|\x03def"],
        [b"\x17\x07\0\0\0", b"\0\x01\0\x01\0"],
        [b"\x03COMMIT", b"\0\0\0\0\0"],
        [b"\x03SELECT 1", b"\x01|\x03def|\x011|\xfe\0\0\0\0\0\0"],
        [b"\x03LOAD DATA LOCAL INFILE 'a' INTO TABLE logs", b"\xfba|\0\x01\0\x01\0"],
        [b"\x1c\x07\0\0\0", b"\0\0\0\0\0|\xfe\0\0\x81\0"],
        [b"\x03CALL peek()", b"\x01|\x03def|\x01a|\xfe\0\0\x09\0\0\0|\0\0\0\x01\0"],
        [b"\x03CHECK a; DROP a", b"\x01|\x03def|\xfe\0\0\x09\0|\0|\xfe\0\0\x09\0|\0\0\0\0\0"],
        [b"\x03OPTIMIZE TABLE logs", b"\xff\xff\xff\x01|\x01|\x03def|\x01a|\xfe\0\0\0\0\0\0"],
    ];
    exchanges.extend(commands.map(|[command, reply]| [packets(0, command), packets(1, reply)]));
    let steps = "CALL peek (in a transaction) 1/1, CHECK (in a transaction) 1/1, \
        COMMIT of UPDATE jobs 1/1, DELETE logs (first in a transaction) 1/0, \
        DROP (in a transaction) 1/1, INSERT logs 1/1, LOAD (first in a transaction) 1/0, \
        OPTIMIZE (first in a transaction) 1/1, PREPARE 0/0, SELECT jobs 1/2, \
        SELECT value (first in a transaction) 1/0, SET 0/0, \
        UPDATE jobs (first in a transaction) 1/0, \
        command 0x1c (in a transaction) 0/0, command 0x7b 1/1, other commands 0/0";
    Sample { exchanges, sequential: 20, is_multiplexed: false, steps }
}

fn kafka() -> Sample {
    let exchange = |(id, key)| {
        let request = [&[0, 0, 0, 21, 0, key, 0, 4, 0, 0, 0, id][..], b"\0\x03app\0\x06orders"];
        [request.concat(), vec![0, 0, 0, 5, 0, 0, 0, id, 0]]
    };
    let exchanges = (1..).zip([3, 1, 0, 1, 0, 19]).map(exchange).collect();
    Sample {
        exchanges,
        sequential: 0,
        is_multiplexed: false,
        steps: "API 19 1/1, Fetch 1/1, Metadata 0/0, Produce 2/2",
    }
}

fn mongodb() -> Sample {
    let message = |ids: [&[u8]; 2], elements: &[u8]| {
        let length = |more: u8| [elements.len() as u8 + more, 0, 0, 0];
        [&length(26), ids[0], ids[1], b"\xdd\x07\0\0\0\0\0\0\0", &length(5), elements, b"\0"]
            .concat()
    };
    let exchange = |[id, key]: [&str; 2]| {
        let command = format!("\x02update\0\x04\0\0\0job\0\x10{key}\0{id}");
        [
            message([id.as_bytes(), &[0; 4]], command.as_bytes()),
            message([b"next", id.as_bytes()], b""),
        ]
    };
    let exchanges = [["abcd", "$set"], ["wxyz", "$set"], ["mnop", "$inc"]].map(exchange).into();
    Sample { exchanges, sequential: 0, is_multiplexed: true, steps: "update 2/2" }
}

fn amqp() -> Sample {
    let frame = |kind, payload: &[u8]| {
        [&[kind, 0, 1, 0, 0, 0, payload.len() as u8], payload, b"\xce"].concat()
    };
    let method =
        |class, method, arguments: &[u8]| frame(1, &[&[0, class, 0, method], arguments].concat());
    let publish = |body: &[u8; 4]| {
        [method(60, 40, b"jobs"), frame(2, b"\0<\0\0\0\0\0\0\0\0\0\x04\0\0"), frame(3, body)]
            .concat()
    };
    let ack = method(60, 80, b"\0\0\0\0\0\0\0\x02\x01");
    let exchanges = vec![
        [b"AMQP\0\0\x09\x01".to_vec(), Vec::new()],
        [method(85, 10, b"\0"), method(85, 11, b"")],
        [method(40, 30, b"\0"), method(40, 31, b"")],
        [publish(b"ship"), frame(8, b"")],
        [publish(b"bill"), ack.clone()],
        [ack, method(60, 60, b"jobs")],
    ];
    let steps = "basic.ack 1/0, basic.deliver 0/1, basic.publish 2/2, method 40.30 1/1, \
        other methods 0/0";
    Sample { exchanges, sequential: 3, is_multiplexed: false, steps }
}
