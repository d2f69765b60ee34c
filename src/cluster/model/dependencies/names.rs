//! Reads the name of a service, as a template's query or one of Consul's DNS names has it.
//!
//! No job of this cluster provides the service of a peer, so such a name gives no query.

/// The labels that say what kind of thing a DNS name stands for.
const SERVICE_KINDS: [&str; 4] = ["service", "virtual", "connect", "ingress"];
const OTHER_KINDS: [&str; 3] = ["node", "query", "addr"];

/// A query for a service. A part that the name leaves out is empty.
#[derive(Clone, Copy, Default)]
pub(super) struct ServiceQuery<'t> {
    pub name: &'t str,
    pub tag: &'t str,
    pub datacenter: &'t str,
    pub namespace: &'t str,
    pub partition: &'t str,
}

impl<'t> ServiceQuery<'t> {
    pub fn named(name: &'t str) -> Self {
        ServiceQuery { name, ..ServiceQuery::default() }
    }

    /// Reads `name` or `tag.name`. A tag can have dots.
    fn tagged(text: &'t str) -> Self {
        let (tag, name) = text.rsplit_once('.').unwrap_or(("", text));
        ServiceQuery { tag, ..ServiceQuery::named(name) }
    }

    /// Reads `tag.name?ns=namespace@datacenter~near|filter`.
    pub fn in_template(text: &'t str) -> Option<Self> {
        let text = text.split(['|', '~']).next()?;
        let (text, datacenter) = text.split_once('@').unwrap_or((text, ""));
        let (text, options) = text.split_once('?').unwrap_or((text, ""));
        let mut query = ServiceQuery { datacenter, ..ServiceQuery::tagged(text) };
        for option in options.split_terminator('&') {
            match option.split_once('=')? {
                ("ns", namespace) => query.namespace = namespace,
                ("partition", partition) => query.partition = partition,
                _ => return None,
            }
        }
        (!query.name.is_empty()).then_some(query)
    }

    /// Finds the DNS names in a text, which must be in lower case.
    pub fn in_text(text: &'t str) -> impl Iterator<Item = Self> {
        // A brace stays in its word, because the variable or the action that it closes supplies a part of the name.
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"._-}".contains(letter));
        words.filter_map(|word| {
            let host = word.trim_start_matches('-').trim_end_matches(['.', '}']).strip_suffix(".consul")?;
            let mut query = ServiceQuery::of_host(host)?;
            // A tag or a datacenter that comes from a variable is unknown.
            for part in [&mut query.tag, &mut query.datacenter].into_iter().filter(|part| part.contains('}')) {
                *part = "";
            }
            (!query.name.is_empty() && !query.name.contains('}')).then_some(query)
        })
    }

    /// Reads a DNS name without its last label, `consul`.
    fn of_host(host: &'t str) -> Option<Self> {
        let labels: Vec<_> = host.split('.').collect();
        // The form of RFC 2782 is `_name._tag.service`, where the tag `tcp` means any tag.
        if let [name, tag, rest @ ..] = &labels[..]
            && let (Some(name), Some(tag)) = (name.strip_prefix('_'), tag.strip_prefix('_'))
        {
            let query = ServiceQuery { tag: if tag == "tcp" { "" } else { tag }, ..ServiceQuery::named(name) };
            return query.located(rest.strip_prefix(&["service"]).unwrap_or(rest));
        }
        // The usual form is `tag.name.kind.location`.
        let position = labels.iter().rposition(|label| SERVICE_KINDS.contains(label) || OTHER_KINDS.contains(label))?;
        let (before, [kind, location @ ..]) = labels.split_at_checked(position)? else { return None };
        // A single label after `virtual` is a peer.
        if OTHER_KINDS.contains(kind) || (*kind == "virtual" && location.len() == 1) {
            return None;
        }
        ServiceQuery::tagged(host.get(..before.join(".").len())?).located(location)
    }

    /// Reads the labels after the kind: a datacenter, or pairs such as `shop.ns`.
    fn located(mut self, labels: &[&'t str]) -> Option<Self> {
        for part in labels.chunks(2) {
            match *part {
                [datacenter] | [datacenter, "dc"] => self.datacenter = datacenter,
                [namespace, "ns"] => self.namespace = namespace,
                [partition, "ap"] => self.partition = partition,
                _ => return None,
            }
        }
        Some(self)
    }
}

/// Shortens each variable or action in the middle of a host name to its closing brace, so that the name is one word.
pub(super) fn with_whole_hosts(text: &str) -> String {
    let text = shorten_in_hosts(text, "${", "}");
    shorten_in_hosts(&text, "{{", "}}")
}

/// Replaces each span from `opening` to `closing` with `}` if it is in the middle of a host name.
fn shorten_in_hosts(text: &str, opening: &str, closing: &str) -> String {
    let mut parts = text.split(opening);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_in_host = result.ends_with(['.', '-']) && !result.ends_with(".consul.");
        match part.split_once(closing) {
            Some((inside, after)) if is_in_host && !inside.contains(".consul") => result.extend(["}", after]),
            _ => result.extend([opening, part]),
        }
    }
    result
}
