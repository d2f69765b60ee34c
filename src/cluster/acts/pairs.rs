//! Stores a map as a list of pairs, because a key in JSON can only be a text. Use it with `#[serde(with = …)]`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) fn serialize<'m, M, S: Serializer>(map: &'m M, serializer: S) -> Result<S::Ok, S::Error>
where
    &'m M: IntoIterator<Item: Serialize>,
{
    serializer.collect_seq(map)
}

pub(crate) fn deserialize<'de, M, D: Deserializer<'de>>(deserializer: D) -> Result<M, D::Error>
where
    M: IntoIterator<Item: Deserialize<'de>> + FromIterator<M::Item>,
{
    Ok(Vec::<M::Item>::deserialize(deserializer)?.into_iter().collect())
}
