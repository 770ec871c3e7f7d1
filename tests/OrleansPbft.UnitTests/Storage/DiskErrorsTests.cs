using System.Runtime.InteropServices;

namespace OrleansPbft.Storage.Tests;

/// <summary>RocksDB reports a system's error only as text, which differs between systems and languages.</summary>
public sealed class DiskErrorsTests
{
    [Theory]
    [InlineData(5, 5, 23, typeof(InvalidDataException))] // a bad sector
    [InlineData(74, 94, 323, typeof(InvalidDataException))] // a wrong checksum of the file system
    [InlineData(117, 5, 1392, typeof(InvalidDataException))] // a corrupt file system
    [InlineData(24, 24, 4, typeof(IOException))] // too many open files
    [InlineData(13, 13, 5, typeof(IOException))] // no permission
    public void A_disk_error_is_classified_by_the_error_text_of_this_operating_system(
        int linux,
        int mac,
        int windows,
        Type expected
    )
    {
        var code =
            OperatingSystem.IsWindows() ? windows
            : OperatingSystem.IsMacOS() ? mac
            : linux;

        var failure = RocksDatabase.Classify($"IO error: state/000009.sst: {Marshal.GetPInvokeErrorMessage(code)}");

        Assert.IsType(expected, failure);
    }
}
