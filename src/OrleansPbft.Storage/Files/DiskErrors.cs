namespace OrleansPbft.Storage;

/// <summary>Recognizes this operating system's errors for a full disk and for damaged data.</summary>
internal static class DiskErrors
{
    private const int Win32Facility = unchecked((int)0x80070000);

    // Windows: ERROR_HANDLE_DISK_FULL, _DISK_FULL and _DISK_QUOTA_EXCEEDED. Elsewhere: ENOSPC and EDQUOT.
    private static readonly int[] Full =
        OperatingSystem.IsWindows() ? [39, 112, 1295]
        : OperatingSystem.IsMacOS() ? [28, 69]
        : [28, 122];

    // Windows: ERROR_CRC, _SECTOR_NOT_FOUND, _READ_FAULT, _DATA_CHECKSUM_ERROR, _DEVICE_HARDWARE_ERROR, _IO_DEVICE,
    // _FILE_CORRUPT and _DISK_CORRUPT. Elsewhere: EIO, EBADMSG, and on Linux EUCLEAN.
    private static readonly int[] Damage =
        OperatingSystem.IsWindows() ? [23, 27, 30, 323, 483, 1117, 1392, 1393]
        : OperatingSystem.IsMacOS() ? [5, 94]
        : [5, 74, 117];

    /// <summary>Returns true if an operation failed because the disk is full, or a disk quota is exceeded.</summary>
    public static bool IsFull(IOException failure) =>
        Full.Any(code => failure.HResult == (OperatingSystem.IsWindows() ? Win32Facility | code : code));

    /// <summary>Returns true if a native library's message has the system's text for unreadable data.</summary>
    /// <remarks>glibc and musl word these texts differently, and Windows translates them.</remarks>
    public static bool MentionsDamage(string message) =>
        Damage.Any(code => message.Contains($": {Marshal.GetPInvokeErrorMessage(code)}", StringComparison.Ordinal));
}
