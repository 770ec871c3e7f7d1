using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Simulator.Grains.TablesGuide;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Tables;

public sealed class TableLoadTests : IDisposable
{
    private readonly TableRig _rig = new();

    private string Rejected => _rig.PathOf("table.rejected.csv");

    [Fact]
    public async Task Equal_rows_are_separate_calls_and_a_second_run_days_later_sends_none()
    {
        var load = Tills("1,5", "01,5", "2,7", "1,6");

        var first = await _rig.RunAsync(load);
        _rig.Tester.Time += TimeSpan.FromDays(9);
        var second = await _rig.RunAsync(load);

        Assert.Equal((ExitCode.Done, "4 rows: 4 loaded."), SummaryOf(first));
        Assert.Equal((ExitCode.Done, "4 rows: 0 loaded, 4 unchecked."), SummaryOf(second));
        Assert.Contains("their call ids have expired", second.Text, StringComparison.Ordinal);
        Assert.Equal([5, 5, 6], await _rig.AmountsOf(1));
        Assert.Empty(JsonFields.Problems("grains load", JsonSerializer.SerializeToElement(first.Json)));
    }

    [Fact]
    public async Task Rows_wait_behind_a_rejected_one_and_the_corrected_file_runs_each_once()
    {
        var load = TableRig.OfTills(_rig.Write("till;amount;note\n1;1;a\n1;-2;=A1\n2;3;b\n1;4;\"\"\n"));

        var first = await _rig.RunAsync(load);

        Assert.Equal((ExitCode.Failure, "4 rows: 2 loaded, 1 rejected, 1 waiting."), SummaryOf(first));
        Assert.Matches(
            """^till;amount;note;\$row;\$reason\r\n1;-2;'=A1;load-\w+/0+2#\w+;'-2 is negative.\r\n1;4;"";load-\w+/0+4#\w+;Not sent.*\r\n$""",
            await File.ReadAllTextAsync(Rejected, TestContext.Current.CancellationToken)
        );

        var corrected = Correct(static text => text.Replace("1;-2", "1;2", StringComparison.Ordinal));

        Assert.Equal((ExitCode.Done, "2 rows: 2 loaded."), SummaryOf(await _rig.RunAsync(corrected)));
        Assert.Equal((ExitCode.Done, "2 rows: 0 loaded, 2 loaded earlier."), SummaryOf(await _rig.RunAsync(corrected)));
        Assert.Equal((ExitCode.Done, "4 rows: 0 loaded, 4 loaded earlier."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Equal([1, 2, 4], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_load_that_a_full_disk_ends_says_that_rows_have_run()
    {
        var load = Tills("1,5", "3,7", "2,-1");
        _rig.OnCall = static async (call, run) =>
            call.Key == "2" ? throw new IOException("No space left on device.") : await run();

        var error = (await _rig.RunAsync(load)).Json["error"]!;

        Assert.Equal(("file", true), ($"{error["code"]}", (bool)error["mayHaveExecuted"]!));
        Assert.Matches(
            "^No space left on device.\nThe load has stopped, .* Run the same command",
            $"{error["message"]}"
        );
        Assert.Equal([5], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_row_that_has_failed_for_good_gets_a_new_id_and_its_old_file_does_not_run_it_again()
    {
        var load = Tills("1,1", "1,2");
        await SetClosedAsync(true);
        await _rig.RunAsync(load);
        await SetClosedAsync(false);

        await _rig.RunAsync(load);
        await _rig.RunAsync(Correct(static text => text));

        Assert.Equal([1, 2], await _rig.AmountsOf(1));
    }

    [Theory]
    [InlineData(null, true, "a load with --decimal and --time-zone and --booleans")]
    [InlineData(true, false, "remove in place of keep")]
    public async Task Rejected_rows_are_refused_with_options_that_may_give_them_other_values(
        bool? hasComma,
        bool removes,
        string problem
    )
    {
        TableFormat format = new("till")
        {
            HasDecimalComma = true,
            TimeZone = "UTC",
            Booleans = ("0", "1"),
        };
        await _rig.RunAsync(Tills("1,-1500") with { Format = format });
        var corrected = Correct(static text => text.Replace("1,-1500", "1,1500", StringComparison.Ordinal));
        TableFormat other = new("till") { HasDecimalComma = hasComma, RemovesApostrophes = removes };

        var refusal = await Record.ExceptionAsync(() => _rig.RunAsync(corrected with { Format = other }));
        await _rig.RunAsync(corrected with { Format = format });

        Assert.Contains(problem, Assert.IsType<UsageException>(refusal).Message, StringComparison.Ordinal);
        Assert.Equal([1500], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task The_first_file_does_not_send_a_row_that_a_correction_has_removed()
    {
        var load = Tills("1,1", "1,2");
        await SetClosedAsync(true);
        await _rig.RunAsync(load);
        await SetClosedAsync(false);
        await _rig.RunAsync(Correct(static text => Without(text, "1,1,")));

        var again = await _rig.RunAsync(load);

        Assert.Equal((ExitCode.Failure, "2 rows: 0 loaded, 1 loaded earlier, 1 waiting."), SummaryOf(again));
        Assert.Equal(_rig.PathOf("table.rejected-2.csv"), (string?)again.Json["rejectedFile"]);
        Assert.Equal([2], await _rig.AmountsOf(1));
    }

    [Theory]
    [InlineData(true, "is out of order, or there twice")]
    [InlineData(false, "names no row of the load")]
    public async Task A_copied_or_added_row_in_a_corrected_file_is_refused(bool isCopy, string problem)
    {
        await _rig.RunAsync(Tills("1,-1"));
        var corrected = Correct(text => text + (isCopy ? text.Split('\n')[1] : "1,1,,"));

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(corrected));

        Assert.Contains(problem, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_a_crash_a_row_runs_once_whether_or_not_its_call_has_arrived(bool hasArrived)
    {
        var load = Tills("1,1", "1,2", "1,3");
        await CrashAsync(load, atCall: 2, hasArrived);

        var resumed = await _rig.RunAsync(load);

        Assert.Equal(hasArrived ? 1 : 2, (long)resumed.Json["loaded"]!);
        Assert.Equal([1, 2, 3], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_failure_that_a_crash_has_hidden_is_tried_again_with_a_new_id()
    {
        var load = Tills("1,1");
        await SetClosedAsync(true);
        await CrashAsync(load, atCall: 1, hasArrived: true);
        await SetClosedAsync(false);

        Assert.Equal((ExitCode.Done, "1 row: 1 loaded."), SummaryOf(await _rig.RunAsync(load)));
    }

    [Theory]
    [InlineData(24)]
    [InlineData(-1)]
    public async Task A_row_in_doubt_whose_id_may_have_expired_is_sent_only_on_request(int hours)
    {
        var load = Tills("1,1", "1,2", "1,3");
        await CrashAsync(load, atCall: 2, hasArrived: false);
        _rig.Tester.Time += TimeSpan.FromHours(hours);

        var late = await _rig.RunAsync(load);
        var listed = await _rig.RunAsync(Correct(static text => text));

        Assert.Equal((ExitCode.NoQuorum, "3 rows: 0 loaded, 1 unchecked, 1 waiting, 1 in doubt."), SummaryOf(late));
        Assert.Contains("Line 3, key 1: In doubt", late.Text, StringComparison.Ordinal);
        Assert.Equal((ExitCode.NoQuorum, "2 rows: 0 loaded, 1 waiting, 1 in doubt."), SummaryOf(listed));
        await Assert.ThrowsAsync<UsageException>(() => _rig.RunAsync(load with { ResendsInDoubt = true }));
        Assert.Equal([1], await _rig.AmountsOf(1));

        await _rig.RunAsync(Correct(static text => text) with { ResendsInDoubt = true });

        Assert.Equal([1, 2, 3], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_request_to_resend_does_not_cover_the_attempt_that_it_has_made_itself()
    {
        var load = Tills("1,1");
        await CrashAsync(load, atCall: 1, hasArrived: false);
        _rig.Tester.Time += TimeSpan.FromDays(2);
        await _rig.RunAsync(load);
        var resend = Correct(static text => text) with { ResendsInDoubt = true };
        await CrashAsync(resend, atCall: 1, hasArrived: false);
        _rig.Tester.Time += TimeSpan.FromDays(2);

        Assert.Equal((ExitCode.NoQuorum, "1 row: 0 loaded, 1 in doubt."), SummaryOf(await _rig.RunAsync(resend)));
        Assert.Equal((ExitCode.NoQuorum, "1 row: 0 loaded, 1 in doubt."), SummaryOf(await _rig.RunAsync(resend)));
        Assert.Equal(
            (ExitCode.Done, "1 row: 1 loaded."),
            SummaryOf(await _rig.RunAsync(resend with { File = _rig.PathOf("table.rejected-2.csv") }))
        );
    }

    [Theory]
    [InlineData("Tills\n1,1\ntill,amount\n2,2\n")]
    [InlineData("till,amount\n1,1\ntill,amount,note\n2,2,a\n")]
    public async Task A_row_above_the_header_is_refused(string text)
    {
        var load = TableRig.OfTills(_rig.Write(text));

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(load));

        Assert.Contains(
            "Line 2 looks like a row, but the header is in line 3",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_load_names_each_line_that_it_has_skipped()
    {
        var load = TableRig.OfTills(_rig.Write("2026,\nSaved by,Ada\ntill,amount\n1,1\n\n,\n1,2\n\nTotal,3\n"));

        var output = await _rig.RunAsync(load with { Format = new("till") { SkippedLines = [2, 9] } });

        Assert.Equal((ExitCode.Done, "2 rows: 2 loaded."), SummaryOf(output));
        Assert.Contains("Skipped lines (title): 1.", output.Text, StringComparison.Ordinal);
        Assert.Equal(
            """[{"reason":"title","lines":"1"},{"reason":"--skip-line","lines":"2, 9"},{"reason":"empty","lines":"5-6, 8"}]""",
            output.Json["skipped"]!.ToJsonString()
        );
        Assert.Empty(JsonFields.Problems("grains load", JsonSerializer.SerializeToElement(output.Json)));
    }

    [Fact]
    public async Task Rows_that_a_rehearsal_or_a_restore_has_left_out_are_loaded_again()
    {
        var load = Tills("1,1", "1,2", "1,3");
        await CrashAsync(load, atCall: 2, hasArrived: false);
        var backup = _rig.Tester.Export();
        await _rig.RunAsync(load);
        _rig.Tester.Import(backup);

        var again = await _rig.RunAsync(load);

        Assert.Equal((ExitCode.Done, "3 rows: 2 loaded, 1 loaded earlier."), SummaryOf(again));
        Assert.Contains("lacked 2 of the calls", again.Text, StringComparison.Ordinal);
        Assert.Equal([1, 2, 3], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_row_that_has_failed_in_a_copy_does_not_run_again_in_the_original()
    {
        var load = Tills("1,1");
        await _rig.RunAsync(load);
        var original = _rig.Tester;
        _rig.Tester = new(typeof(Till));
        await SetClosedAsync(true);
        Assert.Equal((ExitCode.Failure, "1 row: 0 loaded, 1 rejected."), SummaryOf(await _rig.RunAsync(load)));
        _rig.Tester = original;

        Assert.Equal((ExitCode.Done, "1 row: 0 loaded, 1 loaded earlier."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Equal([1], await _rig.AmountsOf(1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_load_continues_in_another_cluster_that_knows_its_calls_or_is_vouched_for(bool knowsCalls)
    {
        var load = Tills("1,1", "1,2", "1,3");
        await CrashAsync(load, atCall: 2, hasArrived: true);
        if (!knowsCalls)
        {
            _rig.Tester = new(typeof(Till));
            Assert.Contains("--recovered", await _rig.RefusalOfAsync(load, new(7)), StringComparison.Ordinal);
        }

        var output = await _rig.RunAsync(load with { IsRecovered = !knowsCalls }, new(7));

        Assert.Equal(knowsCalls ? 1 : 3, (long)output.Json["loaded"]!);
        Assert.Equal([1, 2, 3], await _rig.AmountsOf(1));
    }

    [Fact]
    public void The_options_that_a_file_of_the_first_release_needs_keep_its_fingerprint()
    {
        TableFormat format = new("Id")
        {
            HasDecimalComma = false,
            DateFormats = ["d/M/yyyy", "M/d/yyyy"],
            TimeZone = TableFormat.KeepZone,
            IsHex = false,
            HasQuotedNulls = false,
            Escapes = Escapes.Quotes,
            KeepsSuspect = true,
            SkippedLines = [1],
        };

        Assert.Contains("ID\n\n\n\n\n\n", format.WithEarlierFormats().Select(static one => one.Fingerprint));
        Assert.DoesNotContain(
            "ID\n\n\n\n\n\n",
            (format with { IsHex = true }).WithEarlierFormats().Select(static one => one.Fingerprint)
        );
    }

    [Fact]
    public async Task Rejected_rows_are_protected_from_a_spreadsheet_and_a_changed_key_is_noticed()
    {
        await _rig.RunAsync(TableRig.OfTills(_rig.Write("till,amount,note\n4006381333931,-1,007\n")));
        var changed = Correct(static text =>
            text.Replace("'4006381333931,-1,'007", "4006380000000,1,'007", StringComparison.Ordinal)
        );

        Assert.Contains(
            "is not the key that was rejected",
            await _rig.RefusalOfAsync(changed),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_batch_has_rows_of_one_key_and_is_rejected_and_corrected_whole()
    {
        var path = _rig.Write("till,amount,note\n1,1,a\n1,2,a\n1,3,a\n1,-4,a\n1,5,b\n2,6,b\n");
        TableLoad load = new("Till", "AddAll", path, new("till") { Batch = 2 });

        Assert.Equal(
            (ExitCode.Failure, "6 rows: 3 loaded, 2 rejected, 1 waiting."),
            SummaryOf(await _rig.RunAsync(load))
        );
        Assert.Contains(
            "one batch with line 2",
            await _rig.RefusalOfAsync(Edit("2,4,a", keepsDigest: false)),
            StringComparison.Ordinal
        );
        Assert.Equal((ExitCode.Done, "3 rows: 3 loaded."), SummaryOf(await _rig.RunAsync(Edit("1,4,a"))));
        Assert.Equal((ExitCode.Done, "6 rows: 0 loaded, 6 loaded earlier."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Equal([1, 2, 3, 4, 5], await _rig.AmountsOf(1));

        TableLoad Edit(string row, bool keepsDigest = true) =>
            load with
            {
                File = Correct(text =>
                    text.Replace("1,-4,a", row, StringComparison.Ordinal)
                        .Replace(keepsDigest ? "$none" : $"#{RowOrigin.DigestOf("1")}", "", StringComparison.Ordinal)
                ).File,
                Format = load.Format with { RemovesApostrophes = true },
            };
    }

    [Fact]
    public async Task A_row_that_was_left_out_of_its_batch_never_counts_as_loaded()
    {
        TableLoad load = new("Till", "AddAll", _rig.Write("till,amount\n1,1\n1,-2\n"), new("till") { Batch = 2 });
        await _rig.RunAsync(load);

        var copied = await _rig.RefusalOfAsync(Edit(static text => text + text.Split('\n')[2]));
        var rest = await _rig.RunAsync(Edit(static text => Without(text, "1,-2,")));
        var late = await _rig.RunAsync(
            Edit(static text => Without(text, "1,1,").Replace("1,-2,", "1,2,", StringComparison.Ordinal))
        );

        Assert.Contains("there twice", copied, StringComparison.Ordinal);
        Assert.Equal((ExitCode.Done, "1 row: 1 loaded."), SummaryOf(rest));
        Assert.Equal((ExitCode.NoQuorum, "1 row: 0 loaded, 1 in doubt."), SummaryOf(late));
        Assert.Equal((ExitCode.NoQuorum, "2 rows: 0 loaded, 2 in doubt."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Equal([1], await _rig.AmountsOf(1));

        TableLoad Edit(Func<string, string> edit) =>
            load with
            {
                File = Correct(edit).File,
                Format = load.Format with { RemovesApostrophes = true },
            };
    }

    [Theory]
    [InlineData(0, 2)]
    [InlineData(200_000, 3)]
    public async Task Rows_of_interleaved_keys_share_batches_as_far_as_memory_allows(int ignoredChars, int batches)
    {
        var rows = Enumerable.Range(0, 30).Select(row => $"{row % 2},{row},{new string('x', ignoredChars)}\n");
        TableFormat format = new("till") { Batch = 500, IgnoredColumns = ["remark"] };
        var calls = 0;
        _rig.OnCall = (_, run) =>
        {
            Interlocked.Increment(ref calls);
            return run();
        };

        await _rig.RunAsync(new("Till", "AddAll", _rig.Write($"till,amount,remark\n{string.Concat(rows)}"), format));

        Assert.Equal(batches, calls);
        Assert.Equal(Enumerable.Sequence(0, 28, 2), await _rig.AmountsOf(0));
        Assert.Equal(Enumerable.Sequence(1, 29, 2), await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task The_guide_accepts_a_file_whole_or_not_at_all()
    {
        _rig.Tester = new(typeof(Submission));
        _rig.Tester.SignInAs("ada");
        var submission = _rig.Tester.GetGrain<ISubmission>("may");
        var path = _rig.Write("id,text,amount\nmay,a,1\nmay,b,2\nmay,c,3\n");
        TableLoad load = new("Submission", "Add", path, new("id") { Batch = 2 });
        await submission.Add([new("of an abandoned file", 9)]);

        await submission.Begin();
        await CrashAsync(load, atCall: 2, hasArrived: false);
        await Assert.ThrowsAsync<InvalidOperationException>(() => submission.Commit(3));
        Assert.False(await submission.IsAccepted());
        await _rig.RunAsync(load);
        await submission.Commit(3);

        Assert.True(await submission.IsAccepted());
    }

    /// <summary>The progress file, the call ids and the file of rejected rows are spelled as 1.0.0 writes them.</summary>
    [Fact]
    public async Task A_load_that_the_first_release_began_is_finished()
    {
        const string Id = "load-0123456789abcdef";
        var load = TableRig.OfTills(_rig.Write("Tills\ntill,amount\n1,1\n\n1,2\n2,-3\n1,4\n"));
        var file = Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(load.File)));
        var format = Convert.ToHexStringLower(SHA256.HashData("TILL\n\n\n\n\n\n"u8));
        var header =
            $$"""{"Cluster":"{{default(ClusterId)}}","Client":"{{_rig.Id}}","Call":"Till.Add","File":"{{file}}","Format":"{{format}}","Rows":4,"Id":"{{Id}}","Choices":[]}""";
        string[] records =
        [
            "01805101000000000000000038B5C41A", // ids are kept for a day
            "0380EC366B000000000000005B3FABDE", // done
            "0280EC366B0000000100000014595B6B", // in doubt, in its second attempt
            "0100000000000000010000008ECFCAF6", // rejected
            "01000000000000000000000005A344AF", // not sent
        ];
        File.WriteAllBytes(
            load.File + ".progress",
            [.. Encoding.UTF8.GetBytes(header.PadRight(4096, '\n')), .. records.SelectMany(Convert.FromHexString)]
        );
        _rig.Tester.Time = new(2027, 1, 1, 1, 0, 0, TimeSpan.Zero);
        await _rig.Tester.GetGrain<ITill>(1).WithCallId($"{Id}/1/0").Add(1);
        await _rig.Tester.GetGrain<ITill>(1).WithCallId($"{Id}/2/1").Add(2);

        var resumed = await _rig.RunAsync(load);
        var corrected = await _rig.RunAsync(
            Correct(static _ => $"till,amount,$row,$reason\r\n2,3,{Id}/0000000003,'-3 is negative.\r\n")
        );

        Assert.Equal((ExitCode.Failure, "4 rows: 1 loaded, 2 loaded earlier, 1 rejected."), SummaryOf(resumed));
        Assert.Equal((ExitCode.Done, "1 row: 1 loaded."), SummaryOf(corrected));
        Assert.Equal([1, 2, 4], await _rig.AmountsOf(1));
        Assert.Equal([3], await _rig.AmountsOf(2));
    }

    [Fact]
    public async Task Batches_fit_their_requests_and_run_once_after_a_crash()
    {
        var rows = Enumerable.Range(0, 7).Select(static row => $"1,{row},{new string('x', 100_000)}\n");
        TableLoad load = new(
            "Till",
            "AddAll",
            _rig.Write($"till,amount,text\n{string.Concat(rows)}"),
            new("till") { Batch = 500 }
        );
        await CrashAsync(load, atCall: 2, hasArrived: true);
        _rig.MaxRequestBytes = 350_000; // room for a third row, which must not move to another batch

        Assert.Contains(
            "other options",
            await _rig.RefusalOfAsync(load with { Format = new("till") { Batch = 1 } }),
            StringComparison.Ordinal
        );
        Assert.Equal((ExitCode.Done, "7 rows: 3 loaded, 4 loaded earlier."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Equal(Enumerable.Range(0, 7), await _rig.AmountsOf(1));
    }

    [Theory]
    [InlineData("/dev/stdin")]
    [InlineData("/dev/fd/63")]
    [InlineData("/proc/self/fd/11")]
    public async Task A_table_from_a_pipe_needs_a_place_for_its_progress(string pipe)
    {
        var refusal = await Assert.ThrowsAsync<UsageException>(() => _rig.RunAsync(TableRig.OfTills(pipe)));

        Assert.Contains("--progress", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_run_that_is_creating_the_progress_file_excludes_a_second_run()
    {
        var load = Tills("1,1");
        await using (File.Create($"{load.File}{LoadProgress.Extension}.lock"))
            await Assert.ThrowsAsync<IOException>(() => _rig.RunAsync(load));

        Assert.Equal((ExitCode.Done, "1 row: 1 loaded."), SummaryOf(await _rig.RunAsync(load)));
        Assert.Empty(Directory.GetFiles(_rig.PathOf(""), "*.lock"));
    }

    [Fact]
    public async Task An_answer_that_is_lost_is_asked_for_again_but_not_after_the_machine_has_slept()
    {
        var calls = 0;
        _rig.OnCall = async (_, run) =>
        {
            var answer = await run();
            if (++calls == 3)
                _rig.Tester.Time += TimeSpan.FromDays(2);
            return calls is 1 or 3 ? throw new PbftTimeoutException("Lost.", mayHaveExecuted: true) : answer;
        };

        var output = await _rig.RunAsync(Tills("1,1", "1,2"));

        Assert.Equal((ExitCode.NoQuorum, "2 rows: 1 loaded, 1 in doubt."), SummaryOf(output));
        Assert.Equal(3, calls);
        Assert.Equal([1, 2], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_stopped_load_waits_for_its_answers_and_leaves_no_row_in_doubt()
    {
        var load = Tills("1,1", "1,2", "1,3");
        _rig.OnCall = async (_, run) =>
        {
            await _rig.Stop.CancelAsync();
            return await run();
        };

        var stopped = await _rig.RunAsync(load);
        _rig.Stop.Dispose();
        (_rig.Stop, _rig.OnCall) = (new(), static (_, run) => run());
        _rig.Tester.Time += TimeSpan.FromDays(9);

        Assert.Equal("stopped", (string?)stopped.Json["error"]!["code"]);
        Assert.Equal((ExitCode.Done, "3 rows: 2 loaded, 1 unchecked."), SummaryOf(await _rig.RunAsync(load)));
    }

    [Fact]
    public async Task Rows_that_a_full_state_has_refused_are_not_in_doubt_later()
    {
        var load = Tills("1,1", "2,2");
        _rig.Tester.IsStateFull = true;

        var refused = await _rig.RunAsync(load);
        _rig.Tester.IsStateFull = false;
        _rig.Tester.Time += TimeSpan.FromDays(9);

        Assert.Equal((ExitCode.Failure, "2 rows: 0 loaded, 2 rejected."), SummaryOf(refused));
        Assert.Equal((ExitCode.Done, "2 rows: 2 loaded."), SummaryOf(await _rig.RunAsync(load)));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_failed_key_holds_up_its_rows_however_far_they_are_apart()
    {
        var between = Enumerable
            .Range(2, TableLoader.MaxCalls)
            .Select(static till => $"{till},{(till % 2 == 0 ? 1 : -1)}");

        var output = await _rig.RunAsync(Tills(["1,-1", .. between, "1,1", "2,2", "3,3"]));

        Assert.Equal((ExitCode.Failure, "2,052 rows: 1,025 loaded, 1,025 rejected, 2 waiting."), SummaryOf(output));
    }

    [Theory]
    [InlineData("file", "has changed")]
    [InlineData("key", "with the key")]
    [InlineData("options", "other options")]
    public async Task A_load_continues_only_with_what_it_began(string change, string problem)
    {
        var load = Tills("1,1", "1,2");
        await CrashAsync(load, atCall: 2, hasArrived: false);
        if (change is "file")
            Tills("1,2");
        if (change is "key")
            _rig.Tester.SignInAs("other");
        if (change is "options")
            load = load with { Format = load.Format with { HasDecimalComma = true } };

        var refusal = await Assert.ThrowsAsync<TableException>(() => _rig.RunAsync(load));

        Assert.Contains(problem, refusal.Message, StringComparison.Ordinal);
        Assert.Contains("1 are loaded and 1 in doubt", refusal.Message, StringComparison.Ordinal);
        Assert.Equal([1], await _rig.AmountsOf(1));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(4096 + 16, false)]
    [InlineData(4096 + 16, true)]
    public async Task A_damaged_progress_file_runs_no_row_again(int length, bool isZeroed)
    {
        var load = Tills("1,1");
        await _rig.RunAsync(load);
        await using (var file = File.OpenWrite(load.File + LoadProgress.Extension))
        {
            file.SetLength(length);
            file.SetLength(isZeroed ? length + 16 : length);
        }

        await Assert.ThrowsAsync<InvalidDataException>(() => _rig.RunAsync(load));

        Assert.Equal([1], await _rig.AmountsOf(1));
    }

    [Fact]
    public async Task A_running_load_excludes_a_second_run_and_ignores_a_change_of_its_file()
    {
        var load = Tills("1,1", "1,2");
        _rig.OnCall = async (_, run) =>
        {
            await Assert.ThrowsAsync<IOException>(() => _rig.RunAsync(load));
            Tills("1,9");
            return await run();
        };

        await _rig.RunAsync(load);

        Assert.Equal([1, 2], await _rig.AmountsOf(1));
    }

    public void Dispose() => _rig.Dispose();

    private static (int ExitCode, string Line) SummaryOf(CommandOutput output) =>
        (output.ExitCode, output.Text.Split('\n')[0]);

    private static string Without(string text, string start) =>
        string.Join('\n', text.Split('\n').Where(line => !line.StartsWith(start, StringComparison.Ordinal)));

    private TableLoad Tills(params string[] rows) =>
        TableRig.OfTills(_rig.Write($"till,amount\n{string.Join('\n', rows)}\n"));

    private Task SetClosedAsync(bool isClosed) => _rig.Tester.GetGrain<ITill>(1).SetClosed(isClosed);

    /// <summary>Saves an edited copy of the rejected rows under another name.</summary>
    private TableLoad Correct(Func<string, string> edit) =>
        TableRig.OfTills(_rig.Write(edit(File.ReadAllText(Rejected)), "corrected.csv")) with
        {
            Format = new("till") { RemovesApostrophes = true },
        };

    /// <summary>Ends a run with an exception that the loader does not expect, so that it records no answer.</summary>
    private async Task CrashAsync(TableLoad load, int atCall, bool hasArrived)
    {
        var calls = 0;
        _rig.OnCall = async (_, run) =>
        {
            var answer = ++calls < atCall || hasArrived ? await run() : default;
            return calls < atCall ? answer! : throw new InsufficientExecutionStackException();
        };
        await Assert.ThrowsAsync<InsufficientExecutionStackException>(() => _rig.RunAsync(load));
        _rig.OnCall = static (_, run) => run();
    }
}
