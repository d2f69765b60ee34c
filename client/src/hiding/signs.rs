//! Recognises the phrases with which programs say that something went wrong. None of them is specific to one program.
//!
//! A sign is the kind of such a phrase. For example, `not found` is a sign of a fault, and `exiting` of a shutdown.

use std::sync::LazyLock;

use foldhash::HashMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WordSign {
    /// The phrase says what is wrong.
    Fault,
    /// The phrase says only that something is wrong.
    Failure,
    /// The phrase reports the result of an earlier error, or points to further help.
    Aftermath,
    /// The program goes on in spite of what it reports.
    Tolerated,
    /// The phrase has a word of failure, but reports none.
    Denial,
    Start,
    Shutdown,
    /// The word says nothing about a particular failure.
    Filler,
}

/// The phrases of each sign. Spaces separate the phrases, and an underscore joins the words of one phrase.
const PHRASES: &[(WordSign, &str)] = &[
    (
        WordSign::Fault,
        "already_exists already_in_use assertion authentication_failed bad broken_pipe by_zero can't_find \
         can't_locate cannot_find conflict corrupt corrupted could_not_find deadlock denied does_not doesn't \
         duplicate exceeded exceeds exhausted expected expired forbidden illegal in_use incompatible incorrect \
         insufficient invalid is_a_directory is_empty is_full is_locked is_not is_required malformed mismatch missing \
         must no_response no_route no_space no_such not_a not_allowed not_available not_defined not_found not_in \
         not_known not_match not_permitted not_set not_supported not_valid out_of overflow read_only refused refusing \
         rejected requires reset_by segmentation_fault syntax timed_out too_large too_long too_many too_old too_short \
         too_small unauthorized unavailable unbound undeclared undefined unexpected unknown unreachable unrecognised \
         unrecognized unresolved unset unsupported unterminated violates violation wrong",
    ),
    (
        WordSign::Failure,
        "abort aborted can't can_not cannot could_not couldn't crash crashed did_not died err error errors exception \
         failed fails failure fatal killed lost panic panicked unable uncaught unhandled",
    ),
    (
        WordSign::Aftermath,
        "aborting_due above_exception backtrace complete_log contains_errors core_dumped error_s_found errors_found \
         exit_code exit_status exited_with failed_to_boot for_details for_help for_more for_usage most_recent_call \
         non_zero_exit previous_error previous_errors re_run see_above stack_trace this_error to_see traceback \
         try_help",
    ),
    (WordSign::Tolerated, "continuing deprecated falling_back ignored ignoring non_fatal skipping using_default"),
    (WordSign::Denial, "0_errors 0_failed err_nil error_nil error_none error_null no_error no_errors without_errors"),
    (WordSign::Start, "booting launching listening started starting"),
    (WordSign::Shutdown, "aborting exiting giving_up shutting_down stopping terminating"),
    (
        WordSign::Filler,
        "a after an and app application are at be been build but by child code command due during execution exit for \
         from has have in is it job main no not now occurred of on or process program run see server service start \
         startup status task test that the this thread to was when while will with worker",
    ),
];

type PhraseIndex = HashMap<&'static str, Vec<(Vec<&'static str>, WordSign)>>;

/// For each word, this has the phrases that begin with it, with the longest first.
static INDEX: LazyLock<PhraseIndex> = LazyLock::new(|| {
    let mut index = PhraseIndex::default();
    for (sign, phrases) in PHRASES {
        for words in phrases.split(' ').map(|phrase| phrase.split('_').collect::<Vec<_>>()) {
            let same_start = index.entry(words.first().copied().unwrap_or_default()).or_default();
            same_start.push((words, *sign));
            same_start.sort_by_key(|(words, _)| std::cmp::Reverse(words.len()));
        }
    }
    index
});

/// The signs in one text.
#[derive(Clone, Copy, Default)]
pub struct TextSigns {
    /// This set has one bit for each `WordSign`.
    bits: u8,
    /// The number of words that belong to no known phrase.
    pub other_words: usize,
}

impl TextSigns {
    pub fn of(text: &str) -> Self {
        let text = text.to_lowercase();
        // A path, a dotted name and a key each stay one word, so that `/error.log` and `failed=0` are no signs.
        let words = text.split(|c: char| !c.is_alphanumeric() && !"'_./=-".contains(c));
        let words = words.flat_map(|word| word.splitn(if word.contains('/') { 1 } else { usize::MAX }, '-'));
        let words: Vec<_> = words.map(|word| word.trim_matches(['\'', '.'])).filter(|word| !word.is_empty()).collect();
        let mut signs = TextSigns::default();
        let mut rest = words.as_slice();
        while let Some((first, others)) = rest.split_first() {
            match INDEX.get(first).into_iter().flatten().find(|(phrase, _)| rest.starts_with(phrase)) {
                Some((phrase, sign)) => {
                    signs.bits |= 1 << *sign as u8;
                    rest = rest.split_at(phrase.len()).1;
                }
                None => {
                    let is_word = first.len() > 1 && first.starts_with(|c: char| c.is_alphabetic() || c == '/');
                    signs.other_words += usize::from(is_word);
                    rest = others;
                }
            }
        }
        signs
    }

    pub fn has(self, sign: WordSign) -> bool {
        self.bits & (1 << sign as u8) != 0
    }

    /// Returns true if the text says that something is wrong.
    pub fn reports_trouble(self) -> bool {
        self.has(WordSign::Fault) || self.has(WordSign::Failure)
    }
}

/// Returns true if the text says what is wrong, and not only that something is wrong.
pub fn names_fault(text: &str) -> bool {
    TextSigns::of(text).has(WordSign::Fault)
}

/// Returns true if `word` is in `list`, whose words are separated by spaces. Case is ignored.
pub fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    Info,
    Warning,
    Error,
    Fatal,
}

impl LogLevel {
    pub fn named(word: &str) -> Option<Self> {
        Some(match word.to_ascii_lowercase().as_str() {
            "trace" | "debug" | "dbg" | "info" | "inf" | "information" | "notice" | "note" | "hint" | "help" => {
                LogLevel::Info
            }
            "warn" | "warning" | "wrn" => LogLevel::Warning,
            "error" | "err" | "erro" | "severe" | "fail" => LogLevel::Error,
            "fatal" | "fata" | "ftl" | "panic" | "crit" | "critical" | "alert" | "emerg" => LogLevel::Fatal,
            _ => return None,
        })
    }
}
