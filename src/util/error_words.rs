//! The English words with which programs report errors.

use crate::util::pattern::Pattern;

/// Says what is wrong, and not only that something is.
pub(crate) static CAUSE: Pattern = Pattern::new(
    r"(?i) \b (?:
        denied | refused | rejected | forbidden | unauthori[sz]ed | unauthenticated | unreachable | unavailable
      | unknown | unrecogni[sz]ed | unexpected(?:ly)? | unsupported | undefined | undeclared | unbound | unresolved
      | uninitiali[sz]ed | unterminated | untrusted | unusable | invalid | illegal | incorrect | incompatible
      | insufficient | inconsistent | malformed | corrupt\w* | mismatch\w* | missing | expired | revoked | exceed\w*
      | exhausted | violat\w+ | duplicate | conflict\w* | deadlock\w* | locked | busy | broken | bad | wrong
      | ambiguous | overflow | killed | segmentation | throttl\w+ | read-?only | timed\x20out | timeout | reset\x20by
      | self.signed | no\x20response | syntax | parse\x20error
      | (?:is|are|field|argument|parameter)\x20(?:required|empty|full) | requires
      | must\x20(?:be|have|not) | already\x20\w+ | too\x20(?:many|long|large|big|few|old|small|short|low|high)
      | out\x20of\x20\w+ | no\x20(?:such|space|route|module|rule|matching|valid|suitable|attribute|permission)
      | no\x20\w+(?:\x20\w+)?\x20(?:found|named|available|specified|provided|given|configured|left)
      | not\x20(?:found|exist|permitted|allowed|supported|defined|set|valid|match|known|installed|authorized|enough
                 |available|running|ready|empty|writable|readable|present|recognized|an?|in|have|contain|support|be)
      | expected | (?:authentication|verification|validation|constraint|handshake|check)\x20fail\w*
      | (?-i: E(?:CONN|NO|ACCES|PERM|TIMED|PIPE|EXIST|HOST|NET|ADDR|ISDIR|ROFS|MFILE|AI_)[A-Z]* )
      | (?:http|status|code|error|response)[\w/.]*[\x20:=]+[45]\d\d
    ) \b | n't\x20(?:exist|match)
    | (?-i: Denied | Refused | Invalid[A-Z] | NoSuch | NotFound | OutOf | Unknown[A-Z] | Expired | Exceeded
      | Violation )",
);
/// Says that something went wrong.
pub(crate) static FAILURE: Pattern = Pattern::new(
    r"(?i) \b (?: errors? | err | fatal | fail(?:s|ed|ure|ures)? | panic\w* | exception | cannot | can't | couldn't
                | could\x20not | unable | crash\w* | died | problem ) \b",
);

/// Where `text` first has a word of an error message.
pub(crate) fn first_error_word(text: &str) -> Option<usize> {
    [&CAUSE, &FAILURE].into_iter().filter_map(|words| words.find(text)).map(|word| word.start).min()
}
