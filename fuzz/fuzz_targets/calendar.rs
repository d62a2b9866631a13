#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| cronjob_controller::harness::calendar(input));
