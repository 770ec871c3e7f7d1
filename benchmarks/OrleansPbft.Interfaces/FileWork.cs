using System.Diagnostics;
using System.Security.Cryptography;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Interfaces;

/// <summary>Uploads and downloads of files that are sealed for two readers. HTTP carries only signed ones.</summary>
internal static class FileWork
{
    private const int MiB = 1 << 20;

    private static readonly string[] Readers = Rig.Readers[..2];

    public static IEnumerable<Work> List(Rig rig) =>
        [.. ListFor(rig, "a file of 10 KiB", 10 << 10), .. ListFor(rig, "a file of 20 MiB, per MiB", 20 * MiB)];

    /// <summary>Transfers the largest file once through each interface, and prints the peak memory of its caller.</summary>
    public static async Task MeasureLargestAsync(Rig rig)
    {
        await rig.SealingKeys.Value;
        var path = await CreateAsync(rig, "largest", FileReference.MaxLength);
        FileReference file = null!;
        using var own = Process.GetCurrentProcess();
        MarkdownTable.PrintHead("256 MiB", "seconds", "silo + caller, s", "caller's peak before and after, MiB");
        await MeasureAsync(".NET, up", own, async () => file = await UploadAsync(rig.Member, path));
        await MeasureAsync(".NET, down", own, () => DownloadAsync(rig, rig.Member, file));
        await MeasureAsync("console, up", rig.MemberConsole.Process, () => UploadInConsoleAsync(rig, path));
        await MeasureAsync("console, down", rig.MemberConsole.Process, () => DownloadInConsoleAsync(rig, file));
        await MeasureAsync("TypeScript, up", rig.Node.Process, () => UploadInNodeAsync(rig, path));
        await MeasureAsync("TypeScript, down", rig.Node.Process, () => rig.Node.RunAsync($"download 1 1 {file}"));
        await rig.EndShellsAsync();

        async Task MeasureAsync(string title, Process caller, Func<Task> work)
        {
            var (silo, callers, peak, clock) = (rig.SiloTime, rig.CallersTime, PeakOf(caller), Stopwatch.StartNew());
            await work();
            MarkdownTable.PrintRow(
                title,
                $"{clock.Elapsed.TotalSeconds:N1}",
                $"{(rig.SiloTime - silo).TotalSeconds:N1} + {(rig.CallersTime - callers).TotalSeconds:N1}",
                $"{peak}, {PeakOf(caller)}"
            );
        }

        static long PeakOf(Process process)
        {
            process.Refresh();
            return process.PeakWorkingSet64 / MiB;
        }
    }

    private static IEnumerable<Work> ListFor(Rig rig, string what, int length)
    {
        var (path, units) = ("", Math.Max(1, length / MiB));
        FileReference file = null!;
        var data = new Lazy<Task>(async () =>
        {
            await rig.SealingKeys.Value;
            file = await UploadAsync(rig.Member, path = await CreateAsync(rig, rig.NewName(), length));
        });
        yield return new($"upload of {what}", units)
        {
            Data = data,
            Net = () => UploadAsync(rig.Member, path),
            Http = () => UploadAsync(rig.User, path),
            Console = () => UploadInConsoleAsync(rig, path),
            TypeScript = () => UploadInNodeAsync(rig, path),
        };
        yield return new($"download of {what}", units)
        {
            Data = data,
            Net = () => DownloadAsync(rig, rig.Member, file),
            Http = () => DownloadAsync(rig, rig.User, file),
            Console = () => DownloadInConsoleAsync(rig, file),
            TypeScript = () => rig.Node.RunAsync($"download 1 1 {file}"),
        };
    }

    private static async Task<string> CreateAsync(Rig rig, string name, long length)
    {
        await using var file = File.Create(Path.Combine(rig.Folder, name));
        var block = new byte[Math.Min(length, 64 << 10)];
        while (file.Position < length)
        {
            RandomNumberGenerator.Fill(block);
            await file.WriteAsync(block);
        }

        return file.Name;
    }

    private static async Task<FileReference> UploadAsync(IPbftClient client, string path)
    {
        await using var content = File.OpenRead(path);
        var upload = await client.CreateUploadAsync(client.GetGrain<IVault>("0"), Readers);
        return await upload.SendAsync(client, content);
    }

    private static Task DownloadAsync(Rig rig, IPbftClient client, FileReference file) =>
        client.DownloadFileAsync(file, Stream.Null, rig.SealingKey);

    private static Task UploadInConsoleAsync(Rig rig, string path) =>
        rig.MemberConsole.RunAsync(
            $"grains upload Vault 0 {Path.GetFileName(path)} --seal-for {string.Join(',', Readers)}"
        );

    private static async Task DownloadInConsoleAsync(Rig rig, FileReference file)
    {
        await rig.MemberConsole.RunAsync($"grains download {file} --out copy --open-with {Rig.SealingKeyFile}");
        File.Delete(Path.Combine(rig.Folder, "copy"));
    }

    private static Task UploadInNodeAsync(Rig rig, string path) =>
        rig.Node.RunAsync($"upload 1 1 {Path.GetFileName(path)} {string.Join(',', Readers)}");
}
