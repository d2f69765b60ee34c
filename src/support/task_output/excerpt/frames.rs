//! Recognises the frames of stack traces, and distinguishes the application's frames from those of libraries.

use raftscope_client::hiding::signs::is_among;
use raftscope_client::hiding::syntax::until;

/// Runtimes and package managers keep their code under paths that contain one of these words.
const LIBRARY_PATHS: &str = "/usr/lib /usr/local/lib /usr/share/ /usr/local/go/ /lib/python /lib/ruby /lib/perl \
    -packages/ node_modules/ /gems/ /vendor/ /pkg/mod/ /go/src/runtime /src/runtime/ /src/net/ /rustc/ /library/ \
    /.cargo/ /sysdeps/ /libc node: <frozen <internal";

/// A qualified name or a trimmed path that begins in one of these ways belongs to a runtime or a common framework.
const LIBRARY_NAMES: &str = "java. javax. jakarta. jdk. sun. com.sun. kotlin. kotlinx. scala. clojure. System. \
    Microsoft. runtime/ net/ org.apache. org.springframework. org.eclipse. org.hibernate. io.netty. com.google.";

/// Returns true if a line looks like a frame of a stack trace in any common language.
pub(super) fn is_frame(line: &str) -> bool {
    let text = line.trim();
    let is_indented = line.starts_with(char::is_whitespace);
    let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
    let is_number = |text: Option<&str>| text.is_some_and(|text| text.parse::<u16>().is_ok());
    match first {
        // `  at com.shop.App.main(App.java:3)`, or `  from app.rb:3`
        "at" | "from" if is_indented => true,
        // `File "app.py", line 3`
        "File" => rest.starts_with('"') && has_source_location(text),
        // `  ... 12 more`
        "..." => is_indented,
        // `#0 /app/index.php(3): main()`
        _ if is_number(first.strip_prefix('#')) => rest.contains(['(', '{']) || rest.contains("0x"),
        // `3: app::main`
        _ if is_number(first.strip_suffix(':')) => {
            let name = until(rest.trim_start(), char::is_whitespace);
            name.starts_with(['<', '_']) || name.starts_with("0x") || name.contains("::") || name == rest
        }
        _ if !is_indented => false,
        // `  app.lua:3: in main chunk`
        _ if rest.starts_with("in ") && first.ends_with(':') => true,
        // `  /src/main.go:3 +0x1d`
        _ if rest.is_empty() || rest.starts_with("+0x") || rest.starts_with("fp=") => {
            first.contains(char::is_alphabetic) && !first.contains("://") && has_source_location(first)
        }
        // `  (app 1.0) lib/app.ex:3: App.run/0`, or `  main::run() called at app.pl line 3`
        _ => (text.starts_with('(') || text.contains(" called at ")) && has_source_location(text),
    }
}

/// Returns true if the text has a file with a line number, as in `main.go:3`, `index.php(3)` or `line 3`.
pub(super) fn has_source_location(text: &str) -> bool {
    let mut separators = [":", "(", "line "].iter().flat_map(|separator| text.match_indices(separator));
    separators.any(|(at, separator)| {
        let (before, rest) = text.split_at(at);
        let (_, after) = rest.split_at(separator.len());
        let stem = before.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let is_file = (stem.len() < before.len() && stem.ends_with(['.', '/'])) || before.ends_with(']');
        (is_file || separator == "line ") && after.starts_with(|c: char| c.is_ascii_digit())
    })
}

/// Returns the position of the innermost frame of the application. `frames` has the innermost frame first.
pub(super) fn innermost_application_frame(frames: &[&str]) -> Option<usize> {
    // A frame that names a class has no path, so it can belong to a library that we do not know. The outermost frame
    // outside the known libraries shows which package is the application's.
    let outermost = frames.iter().rfind(|frame| is_outside_libraries(frame))?;
    let package = package_of(outermost);
    frames.iter().position(|frame| is_outside_libraries(frame) && package_of(frame) == package)
}

fn is_outside_libraries(frame: &str) -> bool {
    has_source_location(frame)
        && !LIBRARY_PATHS.split(' ').any(|path| frame.contains(path))
        && !LIBRARY_NAMES.split(' ').any(|name| name_in(frame).starts_with(name))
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
