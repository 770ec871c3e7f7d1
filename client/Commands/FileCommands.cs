namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains upload and grains download: transfer files.</summary>
internal static class FileCommands
{
    public static Command CreateUpload(CommandContext context)
    {
        var command = new Command("upload", "Upload a file for a grain to accept. Run it again to continue.");
        var grain = GrainsCommand.AddGrain(command, context);
        var key = command.AddArgument<string>("key", "The grain's key.");
        var file = command.AddArgument<FileInfo>("file", $"At most {FileReference.MaxLength >> 20} MiB.");
        var readersOf = command.AddSealFor();
        var isPublic = command.AddFlag("--public", "Let all members read it.");
        var progress = command.AddOption<FileInfo?>("--progress", "file", "The progress file. By default FILE.upload.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (type, source) = (parse.GetRequiredValue(grain), parse.GetRequiredValue(file));
            var domains = readersOf(parse);
            if (parse.GetValue(isPublic) != (domains is []))
                throw new UsageException("Give either --seal-for with the readers' domains, or --public.");
            if (context.Options.OfPrompt is null && context.Options.TargetOf(parse) is { Folder: null, KeyPath: null })
                throw new UsageException(
                    "The call that passes the file to its grain needs the same key, so give --key or --config."
                );
            var saved = parse.GetValue(progress)?.FullName ?? $"{source.FullName}.upload";
            await using var content = source.OpenRead();
            var changed = File.GetLastWriteTimeUtc(content.SafeFileHandle);
            if (!content.CanSeek || content.Length > FileReference.MaxLength)
                throw new UsageException(
                    content.CanSeek ? FileReference.TooLarge : $"{source} must be a file, and not a pipe."
                );
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            if (!Array.Exists(await context.DescribeAsync(grains, cancelled), known => known.Name == type))
                throw new UsageException($"There is no grain {type}."); // it may be private, so its key is not sent
            await context.OnAnsweredAsync();

            var (client, path) = (grains.Client, $"{type}/{parse.GetRequiredValue(key)}");
            // The file's key is sealed once, so an upload must not continue for a replaced key or another cluster's.
            List<string> parts = [$"{client.Id}", path];
            foreach (var domain in domains)
                parts.Add($"{domain} {(await Sealer.GetKeyAsync(client, domain, cancelled)).Key}");
            var purpose = Digest.Of(ServiceJson.Encode(parts)).ToHex();
            var upload = File.Exists(saved) ? Load(saved, purpose) : null;
            if (upload is null)
            {
                upload = domains is []
                    ? FileUpload.CreatePublic(path)
                    : await FileUpload.CreateAsync(client, path, domains, cancelled);
                FileSync.Replace(saved, stream => stream.Write(Encoding.UTF8.GetBytes($"{purpose} {upload.Export()}")));
            }

            using var bar = new ProgressBar("Uploading", content.Length, context.Io);
            try
            {
                var reference = await upload.SendAsync(client, content, bar, cancelled);
                if (File.GetLastWriteTimeUtc(content.SafeFileHandle) != changed)
                    throw new InvalidDataException();
                File.Delete(saved);
                return CommandOutput.Done([$"{reference}"], new { reference, reference.Length });
            }
            catch (InvalidDataException different)
            {
                File.Delete(saved);
                throw new InvalidDataException(
                    $"{source} has changed since its upload began. Run the command again to start over.",
                    different
                );
            }
        });
    }

    public static Command CreateDownload(CommandContext context)
    {
        var command = new Command("download", "Download a file, and verify it.");
        var reference = command.AddArgument<string>("reference", "What the upload has printed, and a grain stores.");
        var output = command.AddRequired<FileInfo>("--out", "file", "The new file.");
        var keyOf = command.AddOpenWith();
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (!FileReference.TryParse(parse.GetRequiredValue(reference), out var file))
                throw new UsageException(FileReference.Form);
            using var key = keyOf(parse);
            var (grains, target) = (
                await context.ConnectToGrainsAsync(parse, cancelled),
                parse.GetRequiredValue(output)
            );
            await context.OnAnsweredAsync();
            using var bar = new ProgressBar("Downloading", file.Length, context.Io);
            return await BackupCommand.WriteNewAsync(target, async path =>
            {
                await using var content = PrivateFiles.Create(path);
                await grains.Client.DownloadFileAsync(file, content, key, bar, cancelled);
                content.Flush(flushToDisk: true);
                return CommandOutput.Done(
                    [$"{target}: {file.Length} bytes, verified"],
                    new { file = target.FullName, file.Length }
                );
            });
        });
    }

    /// <summary>Returns null if the saved upload is of another client or grain, or for other readers' keys.</summary>
    private static FileUpload? Load(string path, string purpose)
    {
        try
        {
            var parts = SecretFile.ReadText(path, TextKind.SealingKeys).Split(' ', 2);
            var upload = FileUpload.Import(parts[^1]);
            return parts[0] == purpose ? upload : null;
        }
        catch (FormatException other)
        {
            throw new InvalidDataException(
                $"{path} is not the progress of an upload. Delete it, or give --progress.",
                other
            );
        }
    }

    private sealed class ProgressBar(string step, long total, ConsoleIo io) : IProgress<long>, IDisposable
    {
        private readonly OfflineProgress _line = new(io.ShowProgress);

        public void Report(long value) => _line.Show(step, value, Math.Max(1, total));

        public void Dispose() => _line.Dispose();
    }
}
