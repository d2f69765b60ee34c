//! Released library items keep compiling.
