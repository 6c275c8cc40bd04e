//! Reads the requests of MongoDB and Kafka. Pure. Their clients poll, and number each request, so a
//! comparison of bytes would never find a repetition.

/// By API key, as in Kafka's protocol guide. Further requests stay unnamed.
const KAFKA_APIS: [(u8, &str); 18] = [
    (0, "Produce"),
    (1, "Fetch"),
    (2, "ListOffsets"),
    (3, "Metadata"),
    (8, "OffsetCommit"),
    (9, "OffsetFetch"),
    (10, "FindCoordinator"),
    (11, "JoinGroup"),
    (12, "Heartbeat"),
    (13, "LeaveGroup"),
    (14, "SyncGroup"),
    (17, "SaslHandshake"),
    (18, "ApiVersions"),
    (22, "InitProducerId"),
    (26, "EndTxn"),
    (36, "SaslAuthenticate"),
    (68, "ConsumerGroupHeartbeat"),
    (71, "GetTelemetrySubscriptions"),
];

/// Only these are compared by their words. Others may carry records, in any format.
const KAFKA_POLLS: [&str; 5] =
    ["ConsumerGroupHeartbeat", "Fetch", "Heartbeat", "ListOffsets", "OffsetCommit"];

/// These log in, or find out which server to call.
const HANDSHAKES: [&str; 11] = [
    "ApiVersions",
    "FindCoordinator",
    "GetTelemetrySubscriptions",
    "Metadata",
    "SaslAuthenticate",
    "SaslHandshake",
    "hello",
    "isMaster",
    "ismaster",
    "saslContinue",
    "saslStart",
];

const COMMAND_BYTES_MAX: usize = 32;

pub(super) struct BinaryRequest<'a> {
    pub(super) name: &'a str,
    texts: Option<Vec<&'a [u8]>>,
    /// BSON is read only on demand, because most callers need just the name.
    bson: Vec<&'a [u8]>,
}

impl<'a> BinaryRequest<'a> {
    /// The data may be only the beginning of the request.
    pub(super) fn parse(data: &'a [u8]) -> Option<Self> {
        let after_first =
            |rest: &&'a [u8]| rest.get(4 + u32::from_be_bytes(*rest.first_chunk()?) as usize..);
        // A handshake must not hide a request that follows it in the same segment.
        let pipeline = std::iter::successors(Some(data), after_first).map_while(Self::parse_kafka);
        Self::parse_mongodb(data).or_else(|| pipeline.min_by_key(Self::is_handshake))
    }

    pub(super) fn is_handshake(&self) -> bool {
        HANDSHAKES.contains(&self.name)
    }

    /// The parts whose words identify it. Nothing if all its bytes count.
    pub(super) fn into_texts(self) -> Option<Vec<&'a [u8]>> {
        let mut texts = self.texts?;
        for mut documents in self.bson {
            while take_document(&mut documents, &mut texts).is_some() {}
        }
        Some(texts)
    }

    fn parse_kafka(data: &'a [u8]) -> Option<Self> {
        // The length, the API key and its version, the correlation id, and the client's name.
        let [0, _, _, _, 0, key, 0, 0..32, _, _, _, _, 0, length @ 1..=255, rest @ ..] = data
        else {
            return None;
        };
        let (client, _) = rest.split_at_checked(usize::from(*length))?;
        client.iter().all(|it| it.is_ascii_graphic() || *it == b' ').then_some(())?;
        let (_, name) = KAFKA_APIS.iter().find(|(known, _)| known == key)?;
        Some(Self { name, texts: KAFKA_POLLS.contains(name).then(|| vec![rest]), bson: Vec::new() })
    }

    fn parse_mongodb(data: &'a [u8]) -> Option<Self> {
        // After the length and the id, a request has four zeros, its opcode, and flags.
        let mut sections = match data.get(8..)? {
            [0, 0, 0, 0, 0xdd, 7, 0, 0, _, _, _, _, sections @ ..] => sections,
            // Current drivers use the old opcode only for the first message of a connection.
            [0, 0, 0, 0, 0xd4, 7, 0, 0, ..]
                if data.windows(8).any(|it| it.eq_ignore_ascii_case(b"ismaster")) =>
            {
                return Some(Self { name: "hello", texts: None, bson: Vec::new() });
            }
            _ => return None,
        };
        let (mut name, mut texts, mut bson) = (None, Vec::new(), Vec::new());
        while let [kind, rest @ ..] = sections
            && let Some(length) = read_length(rest)
        {
            let mut documents;
            (documents, sections) = rest.split_at(length.min(rest.len()));
            if *kind == 0 {
                name = take_string(&mut documents.get(5..)?);
            } else {
                documents = documents.get(4..)?;
                texts.extend(take_string(&mut documents));
            }
            bson.push(documents);
        }
        let is_command = |it: &&[u8]| {
            (1..=COMMAND_BYTES_MAX).contains(&it.len()) && it.iter().all(u8::is_ascii_alphabetic)
        };
        Some(Self {
            name: str::from_utf8(name.filter(is_command)?).ok()?,
            texts: Some(texts),
            bson,
        })
    }
}

/// Adds the keys, strings and booleans of a BSON document, as far as the data goes.
fn take_document<'a>(data: &mut &'a [u8], texts: &mut Vec<&'a [u8]>) -> Option<()> {
    data.split_off(..4)?;
    let mut depth = 1;
    while depth > 0 {
        let kind = *data.split_off_first()?;
        if kind == 0 {
            depth -= 1;
            continue;
        }
        let key = take_string(data)?;
        let length = match kind {
            0x06 | 0x0a | 0x7f | 0xff => 0,
            0x08 => 1,
            0x03 | 0x04 | 0x10 => 4,
            0x01 | 0x09 | 0x11 | 0x12 => 8,
            0x07 => 12,
            0x13 => 16,
            0x02 => 4 + read_length(data)?,
            0x05 => 5 + read_length(data)?,
            // After a rare type, the rest counts as one text.
            _ => data.len(),
        };
        let value = data.split_off(..length.min(data.len()))?;
        texts.push(key);
        match (kind, value) {
            (0x03 | 0x04, _) => depth += 1,
            (0x02, [_, _, _, _, text @ .., _]) => texts.push(text),
            (0x08, [1]) => texts.push(b"true"),
            _ if data.is_empty() => texts.push(value),
            _ => {}
        }
    }
    Some(())
}

fn read_length(data: &[u8]) -> Option<usize> {
    Some(u32::from_le_bytes(*data.first_chunk()?) as usize)
}

fn take_string<'a>(data: &mut &'a [u8]) -> Option<&'a [u8]> {
    let end = data.iter().position(|it| *it == 0)?;
    data.split_off(..=end)?.get(..end)
}
