//! Decodes the servers of a cluster from raft's configuration entries (storage.md 3.1).

use serde::{Deserialize, Deserializer, Serialize};

use super::msgpack::{Reader, Result};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all(deserialize = "PascalCase"))]
pub struct Server {
    /// `Voter`, `Nonvoter`, `Staging`, or a number that raft does not know.
    #[serde(deserialize_with = "suffrage_of")]
    pub suffrage: String,
    /// The server's ID. With raft protocol 2, it is the address.
    #[serde(rename(deserialize = "ID"))]
    pub id: String,
    /// The `ip:port` of the server's RPC listener.
    pub address: String,
}

/// Decodes the payload of a configuration entry.
pub fn servers(data: &[u8]) -> Result<Vec<Server>> {
    let mut servers = Vec::new();
    Reader::new(data).fields(|key, reader| {
        if key != b"Servers" {
            return reader.skip();
        }
        reader.items(|reader| {
            servers.push(server(reader)?);
            Ok(())
        })?;
        Ok(())
    })?;
    Ok(servers)
}

fn server(reader: &mut Reader<'_>) -> Result<Server> {
    let mut server = Server { suffrage: suffrage(0), ..Server::default() };
    reader.fields(|key, reader| {
        match key {
            b"Suffrage" => server.suffrage = suffrage(reader.int()?),
            b"ID" => server.id = reader.text()?.into_owned(),
            b"Address" => server.address = reader.text()?.into_owned(),
            _ => reader.skip()?,
        }
        Ok(())
    })?;
    Ok(server)
}

fn suffrage_of<'de, D: Deserializer<'de>>(number: D) -> std::result::Result<String, D::Error> {
    i64::deserialize(number).map(suffrage)
}

/// Returns raft's name for the number that says whether a server may vote.
pub fn suffrage(n: i64) -> String {
    match n {
        0 => "Voter".into(),
        1 => "Nonvoter".into(),
        2 => "Staging".into(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_read_with_their_suffrage() {
        let data = b"\x81\xa7Servers\x92\x83\xa8Suffrage\x00\xa2ID\xa1a\xa7Address\xa9127.0.0.1\x82\xa8Suffrage\x01\xa2ID\xa1b";
        let got = servers(data).unwrap();
        assert_eq!(got[0], Server { suffrage: "Voter".into(), id: "a".into(), address: "127.0.0.1".into() });
        assert_eq!((got[1].suffrage.as_str(), got[1].address.as_str()), ("Nonvoter", ""));
        assert!(servers(&data[..20]).is_err());
    }
}
