//! Recognises the frames of stack traces, and tells the application's own from those of libraries.

use raftscope_client::hiding::signs::is_among;
use raftscope_client::hiding::syntax::until;

/// Runtimes and package managers keep their code in these places.
const LIBRARY_PLACES: &str = "/usr/lib /usr/local/lib /usr/share/ /usr/local/go/ /lib/python /lib/ruby /lib/perl \
    -packages/ node_modules/ /gems/ /vendor/ /pkg/mod/ /go/src/runtime /src/runtime/ /src/net/ /rustc/ /library/ \
    /.cargo/ /sysdeps/ /libc node: <frozen <internal";

/// A qualified name or a trimmed path that begins in one of these ways belongs to a runtime or a common framework.
const LIBRARY_NAMES: &str = "java. javax. jakarta. jdk. sun. com.sun. kotlin. kotlinx. scala. clojure. System. \
    Microsoft. runtime/ net/ org.apache. org.springframework. org.eclipse. org.hibernate. io.netty. com.google.";

pub(super) fn is_frame(line: &str) -> bool {
    let text = line.trim();
    let is_indented = line.starts_with(char::is_whitespace);
    let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
    let is_number = |text: Option<&str>| text.is_some_and(|text| text.parse::<u16>().is_ok());
    match first {
        "at" | "from" if is_indented => true,
        "File" => rest.starts_with('"') && has_position(text),
        "..." => is_indented,
        _ if is_number(first.strip_prefix('#')) => rest.contains(['(', '{']) || rest.contains("0x"),
        _ if is_number(first.strip_suffix(':')) => {
            let name = until(rest.trim_start(), char::is_whitespace);
            name.starts_with(['<', '_']) || name.starts_with("0x") || name.contains("::") || name == rest
        }
        _ if !is_indented => false,
        _ if rest.starts_with("in ") && first.ends_with(':') => true,
        _ if rest.is_empty() || rest.starts_with("+0x") || rest.starts_with("fp=") => {
            first.contains(char::is_alphabetic) && !first.contains("://") && has_position(first)
        }
        _ => (text.starts_with('(') || text.contains(" called at ")) && has_position(text),
    }
}

/// Returns true if the text has a file with a line number.
pub(super) fn has_position(text: &str) -> bool {
    [":", "(", "line "].iter().flat_map(|sign| text.match_indices(sign)).any(|(at, sign)| {
        let (before, after) = text.split_at(at);
        let stem = before.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let is_file = (stem.len() < before.len() && stem.ends_with(['.', '/'])) || before.ends_with(']');
        (is_file || sign == "line ") && after.split_at(sign.len()).1.starts_with(|c: char| c.is_ascii_digit())
    })
}

/// Returns the position of the innermost frame of the application. `frames` has the innermost frame first.
pub(super) fn own_frame(frames: &[&str]) -> Option<usize> {
    let is_own = |frame: &&str| {
        has_position(frame)
            && !LIBRARY_PLACES.split(' ').any(|place| frame.contains(place))
            && !LIBRARY_NAMES.split(' ').any(|name| name_in(frame).starts_with(name))
    };
    // A frame with a class has no path. The outermost of those shows which package is the application's.
    let package = package_of(frames.iter().copied().rfind(is_own)?);
    frames.iter().position(|frame| is_own(frame) && package_of(frame) == package)
}

fn name_in(frame: &str) -> &str {
    frame.trim().trim_start_matches("at ")
}

/// Returns `com.shop` for `at com.shop.App.main(App.java:3)`, and nothing for a frame with a path or without a package.
fn package_of(frame: &str) -> Vec<&str> {
    let name = until(name_in(frame), |c| c == '(');
    if name.contains([' ', ':']) {
        return Vec::new();
    }
    let length = if is_among(until(name, |c| c == '.'), "com org net io dev") { 2 } else { 1 };
    name.split('.').take(length).take_while(|part| part.starts_with(char::is_lowercase)).collect()
}
