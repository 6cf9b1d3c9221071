//! Dates. Local time is UTC: glibc's own functions would use the zone of the real machine.

use super::{call, with_errno};
use crate::abi::library::FORMAT_TIME;
use libc::{c_char, tm};
use std::ffi::CStr;
use std::mem::MaybeUninit;

const DAY_SECONDS: i64 = 86_400;
/// The days of 400 years, after which the calendar repeats.
const CYCLE_DAYS: i64 = 146_097;
/// From 1 March of the year 0 to 1 January 1970.
const EPOCH_DAYS: i64 = 719_468;

/// The days from 1970 to the start of a month, which counts from 0 and may lie outside the year.
fn days_until(year: i64, month: i64) -> i64 {
    // A year that begins in March has its leap day last.
    let year = year + (month - 2).div_euclid(12);
    let month = (month - 2).rem_euclid(12);
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    365 * year + leap_days + (153 * month + 2) / 5 - EPOCH_DAYS
}

fn to_seconds(date: &tm) -> i64 {
    let days = days_until(i64::from(date.tm_year) + 1900, date.tm_mon.into()) + i64::from(date.tm_mday) - 1;
    days * DAY_SECONDS + i64::from(date.tm_hour) * 3_600 + i64::from(date.tm_min) * 60 + i64::from(date.tm_sec)
}

/// `None` if the year does not fit.
fn to_date(seconds: i64, zone: &'static CStr) -> Option<tm> {
    let days = seconds.div_euclid(DAY_SECONDS);
    let second = seconds.rem_euclid(DAY_SECONDS) as i32;
    let estimate = 1970 + (days * 400).div_euclid(CYCLE_DAYS);
    let year = (estimate - 1..=estimate + 1).rfind(|year| days_until(*year, 0) <= days)?;
    let month = (0..12).rfind(|month| days_until(year, *month) <= days)?;
    Some(tm {
        tm_sec: second % 60,
        tm_min: second / 60 % 60,
        tm_hour: second / 3_600,
        tm_mday: (days - days_until(year, month)) as i32 + 1,
        tm_mon: month as i32,
        tm_year: (year - 1900).try_into().ok()?,
        // 1970 began on a Thursday.
        tm_wday: (days + 4).rem_euclid(7) as i32,
        tm_yday: (days - days_until(year, 0)) as i32,
        tm_isdst: 0,
        tm_gmtoff: 0,
        tm_zone: zone.as_ptr(),
    })
}

/// `localtime_r` or `gmtime_r`.
pub(super) unsafe extern "C" fn split<const IS_LOCAL: bool>(seconds: &i64, into: *mut tm) -> *mut tm {
    let Some(date) = to_date(*seconds, if IS_LOCAL { c"UTC" } else { c"GMT" }) else {
        with_errno(-libc::EOVERFLOW as isize);
        return std::ptr::null_mut();
    };
    // SAFETY: the caller passes a writable place.
    unsafe { into.write(date) };
    into
}

/// `localtime` or `gmtime`.
pub(super) unsafe extern "C" fn split_shared<const IS_LOCAL: bool>(seconds: &i64) -> *mut tm {
    static mut SHARED: MaybeUninit<tm> = MaybeUninit::uninit();
    // SAFETY: the caller must not use these functions in two threads at once.
    unsafe { split::<IS_LOCAL>(seconds, (&raw mut SHARED).cast()) }
}

/// `mktime` or `timegm`.
pub(super) extern "C" fn join<const IS_LOCAL: bool>(date: &mut tm) -> i64 {
    let seconds = to_seconds(date);
    // SAFETY: a reference is a writable place.
    if unsafe { split::<IS_LOCAL>(&seconds, date) }.is_null() { -1 } else { seconds }
}

/// Only `%s` and `%Z` make glibc look at the real zone, so it gets their values from here.
pub(super) unsafe extern "C" fn strftime(into: usize, size: usize, format: *const c_char, date: &tm) -> isize {
    let mut date = *date;
    let mut plain = Vec::new();
    let mut conversion = None;
    // SAFETY: the caller passes a C string.
    for &byte in unsafe { CStr::from_ptr(format) }.to_bytes_with_nul() {
        plain.push(byte);
        match (conversion.take(), byte) {
            (None, b'%') => conversion = Some(plain.len() - 1),
            (start, b'0'..=b'9' | b'_' | b'-' | b'^' | b'#' | b'E' | b'O') => conversion = start,
            (Some(start), b's') => drop(plain.splice(start.., to_seconds(&date).to_string().into_bytes())),
            // SAFETY: for this conversion the zone must be null or a C string.
            (Some(_), b'Z') if date.tm_zone.is_null() || unsafe { *date.tm_zone } == 0 => {
                date.tm_zone = c"UTC".as_ptr();
            }
            _ => {}
        }
    }
    // SAFETY: the caller's buffer has `size` bytes, and the new format still ends with a zero.
    unsafe { call(FORMAT_TIME, [into, size, plain.as_ptr() as usize, &raw const date as usize]) }
}
