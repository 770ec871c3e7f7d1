using System.Text;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>The machine of one member: its disk, its wall clock, and its silo under a supervisor.</summary>
internal sealed class Node : IAsyncDisposable
{
    private const int Halted = 1; // this and the next constant are exit codes of the silo
    private const int Upgraded = 3;

    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(5);

    private readonly Federation _federation;
    private readonly string _logFile;
    private readonly SemaphoreSlim _gate = new(1); // guards all below
    private readonly StringBuilder _unread = new();
    private ProgramProcess? _silo;
    private int _read; // how much of the silo's output is in the log

    public Node(int member, Federation federation, string logFile)
    {
        (Member, _federation, _logFile) = (member, federation, logFile);
        Disk = new(federation.JournalOf(member));
        SetClock(TimeSpan.Zero);
    }

    /// <summary>Where Debian installs libfaketime; null if it is not there.</summary>
    public static string? FakeTime =>
        Directory
            .GetDirectories("/usr/lib")
            .Select(static folder => $"{folder}/faketime/libfaketimeMT.so.1")
            .FirstOrDefault(File.Exists);

    public int Member { get; }

    public Disk Disk { get; }

    /// <summary>
    /// The command prefix that runs a program with this member's fake wall clock. The monotonic clock is not affected.
    /// </summary>
    public string[] WithClock =>
        [
            "env",
            $"LD_PRELOAD={FakeTime}",
            $"FAKETIME_TIMESTAMP_FILE={ClockFile}",
            "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1",
            "FAKETIME_FORCE_MONOTONIC_FIX=0",
        ];

    private string ClockFile => _federation.PathOf($"clock-{Member}");

    /// <summary>Sets the offset of the wall clock, which takes effect within a second.</summary>
    public void SetClock(TimeSpan offset)
    {
        File.WriteAllText($"{ClockFile}.new", $"{offset.TotalSeconds:+0;-0}\n");
        File.Move($"{ClockFile}.new", ClockFile, overwrite: true);
    }

    public Task StartAsync() => LockedAsync(async () => Start());

    public Task KillAsync() => LockedAsync(EndAsync);

    /// <summary>Sends a signal, unless the silo has just ended for an upgrade.</summary>
    public Task SignalAsync(int signal) =>
        LockedAsync(async () =>
        {
            if (!_silo!.HasExited)
                _silo.Signal(signal);
        });

    /// <summary>Flips bits throughout the table files of the member's state. The silo must be stopped.</summary>
    public void DamageState()
    {
        foreach (var table in Directory.GetFiles(_federation.JournalOf(Member), "*.sst", SearchOption.AllDirectories))
        {
            var bytes = File.ReadAllBytes(table);
            for (var at = 0; at < bytes.Length * 3 / 4; at += 1000)
                bytes[at] ^= 1;
            File.WriteAllBytes(table, bytes);
        }
    }

    /// <summary>
    /// Restarts the silo if it has exited. A silo may exit only for an upgrade, or with code 1 because its disk has
    /// failed.
    /// </summary>
    public Task SuperviseAsync(Action onRestart) =>
        LockedAsync(async () =>
        {
            if (_silo is not { HasExited: true } ended)
                return;
            var exitCode = await ended.ExitAsync();
            Assert.True(
                exitCode == Upgraded || (exitCode == Halted && Disk.HasFailed),
                $"Supervisor: silo {Member} ended with exit code {exitCode}. {ended.Errors}"
            );
            await EndAsync();
            if (exitCode == Halted)
            {
                await Task.Delay(RestartDelay);
                onRestart();
            }

            Start();
        });

    /// <summary>Returns the lines that the silo has logged since the last time.</summary>
    public async Task<string[]> ReadLogAsync()
    {
        string[] lines = [];
        await LockedAsync(async () =>
        {
            if (_silo is not null)
                CopyOutput(_silo);
            lines = _unread.ToString().Split('\n');
            _unread.Clear();
        });
        return lines;
    }

    public async ValueTask DisposeAsync()
    {
        await Disk.ThawAsync();
        await KillAsync();
        await Disk.DisposeAsync();
    }

    private void Start()
    {
        (_silo, _read) = (_federation.Begin(Member), 0);
        Log($"---- process {_silo.Id} starts at {DateTime.Now:HH:mm:ss}\n");
    }

    private async Task EndAsync()
    {
        if (_silo is not { } silo)
            return;
        _silo = null;
        await _federation.KillAsync(Member);
        CopyOutput(silo);
        Log(silo.Errors);
        // libfaketime removes these only if the process ends by itself.
        File.Delete($"/dev/shm/faketime_shm_{silo.Id}");
        File.Delete($"/dev/shm/sem.faketime_sem_{silo.Id}");
    }

    private void CopyOutput(ProgramProcess silo)
    {
        var output = silo.Output;
        Log(output[_read..]);
        _read = output.Length;
    }

    private void Log(string text)
    {
        _unread.Append(text);
        File.AppendAllText(_logFile, text);
    }

    private async Task LockedAsync(Func<Task> action)
    {
        await _gate.WaitAsync();
        try
        {
            await action();
        }
        finally
        {
            _gate.Release();
        }
    }
}
