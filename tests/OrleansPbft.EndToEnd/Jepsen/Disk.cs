using System.ComponentModel;
using System.Runtime.InteropServices;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>An ext4 file system on a loop device, mounted over a member's journal directory.</summary>
/// <remarks>
/// Each mount gets a new image file. A container that started meanwhile has a copy of the old mount, and the kernel would
/// then hand out the old file system again.
/// </remarks>
internal sealed partial class Disk(string directory) : IAsyncDisposable
{
    private const nuint Shutdown = 0x8004587D; // EXT4_IOC_SHUTDOWN
    private const uint WithoutFlush = 2; // EXT4_GOING_FLAGS_NOLOGFLUSH
    private const string Format =
        """rm -f "$1.ext4"; truncate -s 512M "$1.ext4"; mkfs.ext4 -q -F -d "$1" "$1.ext4"; """;

    private bool _isMounted;
    private bool _isFrozen;

    /// <summary>True from <see cref="Fail"/> until the disk is mounted again.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>Creates the file system, and moves the directory's contents into it.</summary>
    public Task CreateAsync() => MountAsync(first: Format + """find "$1" -mindepth 1 -delete""");

    /// <summary>Lets every read, write and flush fail with EIO. What was not flushed is lost, as in a power failure.</summary>
    public void Fail()
    {
        HasFailed = true;
        using var file = File.OpenHandle(
            Path.Combine(directory, "lost+found", "nemesis"),
            FileMode.Create,
            FileAccess.Write
        );
        if (Control(file, Shutdown, WithoutFlush) != 0)
            throw new Win32Exception(Marshal.GetLastPInvokeError());
    }

    /// <summary>Mounts the disk again. No process may use it.</summary>
    public async Task RepairAsync()
    {
        await UnmountAsync();
        await MountAsync(first: """cp --sparse=always "$1.ext4" "$1.copy"; mv "$1.copy" "$1.ext4" """);
    }

    /// <summary>Puts an empty disk in its place. No process may use it.</summary>
    public async Task ReplaceAsync()
    {
        await UnmountAsync();
        await MountAsync(first: Format);
    }

    /// <summary>Makes every write hang. A process that waits for such a write cannot even be killed.</summary>
    public async Task FreezeAsync()
    {
        await Shell.RunAsync("""fsfreeze --freeze "$1" """, directory);
        _isFrozen = true;
    }

    public async Task ThawAsync()
    {
        if (_isFrozen)
            await Shell.RunAsync("""fsfreeze --unfreeze "$1" """, directory);
        _isFrozen = false;
    }

    public async ValueTask DisposeAsync()
    {
        await UnmountAsync();
        File.Delete($"{directory}.ext4");
    }

    private async Task MountAsync(string first)
    {
        await Shell.RunAsync(first + "\n" + """mount -o loop "$1.ext4" "$1" """, directory);
        (_isMounted, HasFailed) = (true, false);
    }

    private async Task UnmountAsync()
    {
        if (_isMounted)
            await Shell.RunAsync("""umount "$1" """, directory);
        _isMounted = false;
    }

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeHandle file, nuint request, in uint flags);
}
