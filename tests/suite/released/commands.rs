//! Released command lines keep their exit codes and JSON keys.
